#!/bin/bash
# shellcheck disable=SC1091,SC2154
# The batch script of every run: job.sh RUN_FOLDER [set-up | join | attach | session]. settings.sh comes from the CLI.

SETUP_FAILED=125
# Time in which the CLI must attach to an interactive job, which would otherwise hold its worker forever.
ATTACH_TIMEOUT_SECONDS=120

# Prints the commands that recreate this shell's variables, umask, limits and exported functions, such as `module`.
print_environment() {
  local limit
  export -n PWD OLDPWD SHLVL SHELLOPTS BASHOPTS "${!MUSTER_LOGIN_@}"
  export -p
  umask -p
  for limit in c d f l m n s t u v; do echo "ulimit -S -$limit $(ulimit -S "-$limit")"; done
  export -fp
}

cd -P "$1" && . ./common.sh || exit
if [[ $2 == print-environment ]]; then
  print_environment >"$MUSTER_LOGIN_FILE"
  exit
fi

# The profile runs in a child, because it may exit or start another shell. `join` inherits the first worker's environment.
if [[ $2 != join && $2 != attach ]]; then
  login_file=$(mktemp "$PWD/.login.XXXXXX") || exit
  # shellcheck disable=SC2016
  MUSTER_LOGIN_RUN=$PWD MUSTER_LOGIN_FILE=$login_file \
    in_login_shell 'exec /bin/bash "$MUSTER_LOGIN_RUN/job.sh" "$MUSTER_LOGIN_RUN" print-environment'
  login=$(<"$login_file")
  rm -f "$login_file"
  if [[ -n $login ]]; then
    # The profile may have removed variables too.
    # shellcheck disable=SC2046
    unset $(compgen -e -X PWD) 2>/dev/null
    eval "$login"
  else
    echo "muster: your login profile exits early on $HOSTNAME, so the job runs without its settings." >&2
  fi
fi

run=$PWD runs=${PWD%/*}
# The profile's exported functions must not replace those of common.sh.
. ./common.sh && . ./batch.sh && . ./task.sh && . ./s3.sh && . ./settings.sh || exit

# Sets `scratch` to a private folder, on this machine's own disk if possible.
find_scratch() {
  local parent problem
  for parent in ${MUSTER_SCRATCH:+"$MUSTER_SCRATCH"} /scratch /var/tmp /tmp; do
    [[ -w $parent ]] || continue
    scratch=$parent/muster-$UID
    [[ -d $scratch/tasks ]] || case $(stat -f -c %T "$parent") in nfs* | lustre | gpfs | fhgfs | ceph | panfs | afs) continue ;; esac
    if problem=$(claim_private_folder "$scratch"); then return; fi
    problem="Not using $scratch on $HOSTNAME: $problem."
    grep -qsxF -- "$problem" "$run/setup" || echo "$problem" >&2
  done
  scratch=$runs/.cache
  claim_folder "$scratch"
}

# Sets `cache` to the folder for software and S3 data. Its path reaches the run's other workers, through srun's variables
# and through scripts and links in the run's folder. So the first worker chooses it, and it must be the user's on all.
find_cache() {
  local problem
  cache=$scratch
  # In a temporary folder, every task would install the software again.
  if [[ $install_on == login ]] || batch_is_temporary "$scratch"; then cache=$runs/.cache; fi
  if [[ -n $sw_key$sw_image$sw_is_notebook ]] || ((${#buckets[@]} > 0 || node_count > 1)); then
    [[ -L $run/cache ]] || ln -sT "$cache" "$run/cache" 2>/dev/null
    cache=$(readlink -v "$run/cache") || return
  fi
  if [[ $cache == "$runs/.cache" ]]; then
    claim_folder "$cache"
  elif [[ $cache != "$scratch" ]] && ! problem=$(claim_private_folder "$cache"); then
    echo "This run keeps its software in $cache, but on $HOSTNAME, $problem." >&2
    echo "  next: Add --install-on login, or export MUSTER_SCRATCH in ~/.profile on the cluster, with a folder that all workers have." >&2
    return 1
  fi
}

# Enters the job's folder, with its variables, software and data.
set_up() {
  find_python || { echo "There is no python3 on $HOSTNAME, which Muster needs to run a job." >&2 && return 1; }
  . "$run/software/software.sh" && find_scratch && find_cache || return
  if [[ -n $has_files ]]; then cd -P "$run/files" || return; else cd || return; fi
  export MUSTER_RUN=$run PYTHONUNBUFFERED=1
  # The user's variables may have the names of this script's own, so those in lower case reach only her command.
  local variable
  if [[ -n $has_secrets ]]; then . "$run/.muster-secrets/variables" && variables+=("${secrets[@]}") || return; fi
  for variable in "${variables[@]}"; do
    if [[ $variable == [A-Z]* || ${variable%%=*} == *_proxy ]] && [[ $variable != PATH=* ]]; then export "${variable?}"; fi
  done
  software_activate && download_buckets
}

# Like set_up, on all workers of the job. Its messages go to one file for the whole run.
set_up_job() {
  local flusher status
  # NFS would keep the messages on this worker for up to 30 seconds. Closing the pipe ends this without a stray `sleep`,
  # for which Slurm would wait at the end of a short task.
  exec {flusher}> >(until read -r -t 1 || (($? < 128)); do sync "$run/setup"; done >/dev/null 2>&1)
  { { ((node_count == 1)) || batch_on_each_node bash "$run/job.sh" "$run" join; } && set_up; } >>"$run/setup" 2>&1
  status=$?
  exec {flusher}>&-
  [[ -z $is_terminated ]] || exit 143
  ((status != 0)) || return 0
  touch "$run/setup-failed"
  # A sweep fails once.
  [[ -z $task_index ]] || batch_cancel_pending "$job_id"
  exit $SETUP_FAILED
}

# supervise USAGE_FILE MODE [PREFIX…]: replaces this process with the user's command, under supervise.py.
supervise() {
  # env accepts leading variables, and does not take the command for one of bash's own.
  set -- "$system_python" -I -S "$run/supervise.py" "$run" "$1" "$job_cpus $job_mib" "$2" "$columns" "${@:3}" "${wrapper[@]}" env -- "${command[@]}"
  batch_enter_folder
  ((${#variables[@]} == 0)) || export "${variables[@]}"
  exec "$@"
}

# Like supervise, but passes on the signals that this script gets, and sets `code`.
run_command() {
  local child signal is_interrupted=yes
  supervise "$@" &
  child=$!
  # shellcheck disable=SC2064
  for signal in INT HUP QUIT USR1 USR2; do trap "is_interrupted=yes; kill -$signal $child 2>/dev/null" $signal; done
  # See SCRIPT_TERMINATED in supervise.py.
  trap 'is_interrupted=yes is_terminated=yes; kill -ALRM $child 2>/dev/null' TERM
  while [[ -n $is_interrupted ]]; do
    is_interrupted=
    wait $child
    code=$?
  done
}

# save_log PATTERN FILE…: writes the file that an #SBATCH --output or --error line names.
save_log() {
  [[ -n $1 ]] || return 0
  local name
  name=$(batch_expand_name "$1")
  mkdir -p "$(dirname -- "$name")" && cat "${@:2}" >"$name"
}

# Waits for the end of the session that the CLI starts in this job, and sets `code`.
await_session() {
  local deadline=$((SECONDS + ATTACH_TIMEOUT_SECONDS))
  mkdir -p "$run/session" && cd "$run/session" && touch ready || exit
  while [[ ! -e pid && -z $is_terminated ]] && ((SECONDS < deadline)); do sleep 0.2; done
  [[ ! -e pid ]] || tail --sleep-interval=0.2 "--pid=$(<pid)" -f /dev/null
  code=$(cat exit 2>/dev/null) || code=129
}

run_job() {
  rm -f exit usage setup-failed
  write_line started "$node_name" || exit
  set_up_job
  if [[ $input == session ]]; then await_session; else run_command "$run/usage" "$input"; fi
  if [[ -n $error_file && $error_file != "$output_file" ]]; then
    save_log "$output_file" "$run/stdout"
    save_log "$error_file" "$run/stderr"
  else
    save_log "$output_file" "$run/stdout" "$run/stderr"
  fi
  # After SIGTERM, the job may be requeued, and even an exit code of 0 does not mean that the work is done.
  [[ -z $is_terminated ]] || exit "$code"
  # A job that has failed may be requeued too, so await_end deletes its secrets.
  write_line "$run/exit" "$code" && ((code == 0)) && rm -rf "$run/.muster-secrets"
  exit "$code"
}

batch_describe_job
is_terminated=
case $2 in
  set-up | join) set_up ;;
  attach) find_batch && batch_attach "$(<job)" "$(<started)" ;;
  session)
    write_line session/pid $$ && set_up || exit
    trap : INT QUIT TSTP
    (supervise "$run/usage" session)
    write_line "$run/session/exit" $?
    ;;
  *)
    # The worker was lost after the command had completed.
    [[ ! -s exit || $(<./exit) != 0 ]] || exit 0
    trap is_terminated=yes TERM
    trap : USR1 USR2
    if [[ -e values ]]; then run_task; else run_job; fi
    ;;
esac
