# shellcheck shell=bash disable=SC2154
# What the CLI calls on the login node to submit and follow a run. Each call can be repeated after a lost connection.
set -eu -o pipefail
export LC_ALL=C

# Every run is in this folder, or has a link in it.
index=$HOME/muster-runs
# Where new runs go. `.store` is a link to the folder that --runs-folder has chosen.
runs=$index
[[ ! -L $index/.store ]] || runs=$(readlink "$index/.store")

MAX_LISTED_RUNS=500
# How long a run's output is kept after its results were fetched, and an upload after its last use.
KEPT_DAYS=90
# Output bytes per report.
CHUNK_BYTES=196608
# How far input may be ahead of the job that reads it.
INPUT_BUFFER_BYTES=16777216

enter_run() { cd -P "$index/$1"; }

# is_ours FOLDER: whether a run was submitted to this cluster. Another one's jobs would seem to have vanished.
is_ours() {
  local name
  [[ -s $1/cluster ]] && read -r name <"$1/cluster" || return 0
  : "${cluster=$(batch_cluster_name)}"
  [[ $name == "${cluster:-$name}" ]]
}

# prepare PROJECT [RUNS_FOLDER]: reports `missing` programs, a `bad-folder`, or what kind of cluster this is.
prepare() {
  [[ -n $batch ]] || return 0
  report batch "$batch"
  [[ -z $is_batch_ambiguous ]] ||
    report notice 'This host has both Slurm and HTCondor, so Slurm is used. To choose, write "slurm" or "htcondor" into ~/.config/muster/batch there.'
  command -v rsync >/dev/null || report missing rsync
  find_python || report missing python3
  [[ -d $index ]] || claim_folder "$index"
  if [[ -n ${2:-} ]]; then
    cd "$HOME"
    { mkdir -p -- "$2" && cd -P -- "$2"; } 2>/dev/null || { report bad-folder "$2" && return; }
    if [[ . -ef $HOME ]]; then runs=$index; else runs=$PWD/muster-runs-$USER; fi
  fi
  if [[ $runs == "$index" ]]; then
    rm -f "$index/.store"
  else
    claim_folder "$runs" || { report bad-folder "$runs" && return; }
    [[ $index/.store -ef $runs ]] || ln -sfn "$runs" "$index/.store"
    report store
  fi
  prepare_upload "$1"
  if batch_is_managed; then report managed && batch_report_sizes; fi
  batch_report_site
  delete_old_secrets
  delete_old_runs
  # Only an interactive login shows the cluster's warnings by itself.
  sed -n 's/^Muster: /muster\tnotice\t/p' /run/motd.d/muster 2>/dev/null || true
}

# Deletes a few at a time, so that no submission waits long.
delete_old_runs() {
  local file
  # shellcheck disable=SC2016
  printf '%s\0' "$index"/[0-9]*/fetched | xargs -0 sh -c 'find "$@" -mtime "+$0"' $KEPT_DAYS 2>/dev/null | head -n 20 |
    while IFS= read -r file; do remove "$(readlink -f "${file%/*}")" "${file%/*}"; done || true
}

# Runs after a submission, which has marked what it uses. The folders themselves have the laptop's times.
delete_old_uploads() {
  local mark name folder file version
  find "$runs/.uploads" "$runs/.data" -maxdepth 1 -name '.?*.used' -mtime +$KEPT_DAYS 2>/dev/null | head -n 3 |
    while IFS= read -r mark; do
      name=${mark##*/.} folder=${mark%/*}/${name%.used}
      for file in "$index"/*/data-versions; do
        [[ -e $file && ! -e ${file%/*}/end ]] || continue
        while read -r version; do [[ ! -e $folder/$version ]] || continue 3; done <"$file"
      done
      remove "$folder" && rm -f "$mark"
    done || true
}

# Starts a submission, which the CLI continues with put_file, copy_input and link_data, and ends with submit.
begin_run() {
  run=$runs/$1
  mkdir -p "$run"
  [[ $runs == "$index" ]] || ln -sfn "$run" "$index/$1"
  cd -P "$run"
  exec 9>lock
  # Some parallel file systems have no locks.
  flock 9 || true
  if [[ -s job ]]; then report job "$(<job)" && exit; fi
  # An earlier attempt has failed meanwhile, and removed the folder.
  [[ -e lock ]] || { cd / && begin_run "$1" && return; }
  trap '[[ -s $run/job ]] || remove "$run" "$index/${run##*/}"' EXIT
  batch_cluster_name >cluster
  claim_folder .muster-secrets
  touch setup stdout stderr attached
}

# put_file PATH BASE64. printf is built in, so the content is in no argument list.
put_file() {
  [[ $1 != */* || -d ${1%/*} ]] || mkdir -p "${1%/*}"
  printf %s "$2" | (umask 077 && exec base64 -d >"$1")
}

# Installs the run's software and downloads its data here, for workers without internet access.
set_up_here() {
  env -u LC_ALL bash job.sh "$PWD" set-up 2>&1 9>&- | while IFS= read -r line; do report output "$line"; done ||
    { report setup-failed && exit; }
}

# submit OPTION…: reports the `job` ID, or that it was `rejected`.
submit() {
  local id
  [[ ! -e values ]] || mkdir -p logs tasks attempts ended staging
  if ! id=$(batch_submit "$@" 2>rejection); then
    report rejected "$(tr '\n\t' '  ' <rejection)"
    batch_report_choices
    return
  fi
  write_line job "$id"
  # A job that is killed, or never starts, cannot delete its own secrets. On HTCondor, a task cannot stop its sweep either.
  if [[ -e .muster-secrets/variables || ($batch == htcondor && -e values) ]]; then
    # shellcheck disable=SC2016
    setsid bash -c 'for file in common batch head; do . "./$file.sh"; done; await_end' >/dev/null 2>&1 9>&- &
  fi
  [[ ! -s rejection ]] || report output "$(tr '\n\t' '  ' <rejection)"
  report job "$id"
  delete_old_uploads
}

await_end() {
  local seconds=60
  if batch_is_managed; then seconds=5; fi
  while sleep $seconds && [[ -e .muster-secrets ]]; do status || true; done
}

# For runs whose await_end was killed, as by a reboot of the login node.
delete_old_secrets() {
  local file
  for file in "$index"/*/.muster-secrets/variables; do
    { [[ -e $file ]] && is_ours "${file%/*/*}"; } || continue
    (cd -P "${file%/*/*}" && if [[ -s job ]]; then status; else find "$file" -mmin +600 -delete; fi) >/dev/null || true
  done
}

# Prints STATE|EXIT CODE|NODE|TASKS|REASON for the run in the current folder. TASKS is DONE/FAILED/RUNNING/TOTAL.
status() {
  if [[ -s end ]]; then cat end && return; fi
  local state='' code='' node='' tasks='' reason='' line
  if [[ -e values ]]; then read_sweep_status; else read_job_status; fi || state=UNAVAILABLE
  case $state in
    COMPLETED | FAILED | CANCELLED | TIMEOUT | OUT_OF_MEMORY | NODE_FAIL | PREEMPTED | BOOT_FAIL | DEADLINE | UNKNOWN) ;;
    *) echo "$state||$node|$tasks|$reason" && return ;;
  esac
  [[ ! -e setup-failed || $state == OUT_OF_MEMORY ]] || state=SETUP_FAILED
  rm -rf .muster-secrets 2>/dev/null || true
  line="$state|$code|$node|$tasks|$reason"
  [[ $state == UNKNOWN && -z $code ]] || write_line end "$line" 2>/dev/null || true
  echo "$line"
}

read_job_status() {
  local line logged
  # Only a command that ended by itself leaves an exit code, so success needs no query.
  if [[ -s exit && $(<./exit) == 0 ]]; then state=COMPLETED code=0 node=$(<started) && return; fi
  line=$(batch_status "$(<job)" "${PWD##*/}") || return
  IFS='|' read -r state node reason <<<"$line"
  # Opening a folder makes NFS revalidate what it has cached about it.
  : <.
  [[ ! -s exit ]] || code=$(<./exit)
  # The batch system knows only how the script ended, and not whether the command ran.
  if [[ $state == COMPLETED && $code != 0 ]]; then state=FAILED reason=NoExitCode; fi
  case $state in
    FAILED | CANCELLED | UNKNOWN)
      logged=$(batch_state_from_log stderr)
      [[ -z $logged || ($logged == CANCELLED && $state == FAILED) ]] || state=$logged
      ;;
  esac
}

# Prints how many tasks have exited with 0, and how many with another code.
count_ended() { find ended -mindepth 1 | awk '/\.0$/ { done++; next } { failed++ } END { print done + 0, failed + 0 }'; }

read_sweep_status() {
  local line pending running succeeded failed total gone
  line=$(batch_count_tasks "$(<job)" "${PWD##*/}") || return
  read -r pending running reason <<<"$line"
  read -r succeeded failed <<<"$(count_ended)"
  total=$(<total)
  # A task that was killed has no exit code.
  gone=$((total - pending - running - succeeded))
  ((gone < failed)) || failed=$gone
  tasks=$succeeded/$failed/$running/$total
  if ((running > 0)); then state=RUNNING
  elif ((pending > 0)); then state=PENDING
  elif ((failed == 0)); then state=COMPLETED code=0
  elif [[ -e canceled ]]; then state=CANCELLED
  else state=FAILED code=1
  fi
}

# list_runs [JOB]: reports each `run`, newest first: its name, job ID, status, whether it has files, and its info.
list_runs() {
  local file id count=0
  cd "$index" 2>/dev/null || return 0
  for file in $(printf '%s\0' [0-9]*/job | xargs -0 stat -c '%.9Y %n' 2>/dev/null | sort -rn | cut -d' ' -f2); do
    read -r id <"$file"
    { [[ $id == "${1:-$id}" ]] && is_ours "${file%/*}"; } || continue
    (enter_run "${file%/*}" && report run "${file%/*}" "$id" "$(status)" "$([[ ! -d files ]] || echo files)" "$(<info)")
    ((++count < MAX_LISTED_RUNS)) || break
  done
}

# Reports what follow's `files` have gained beyond its `offsets`, in base64. Fails if that is nothing.
send_output() {
  local tags=(setup stdout stderr) sizes at count result=1
  for at in 0 1 2; do { : <"${files[at]}"; } 2>/dev/null || return; done
  mapfile -t sizes < <(stat -c %s "${files[@]}")
  for at in 0 1 2; do
    # A task's log starts again with each attempt.
    if ((sizes[at] < offsets[at])); then offsets[at]=0 && report restarted "${tags[at]}"; fi
    while ((count = sizes[at] - offsets[at], count > 0)); do
      ((count <= CHUNK_BYTES)) || count=$CHUNK_BYTES
      report "${tags[at]}" "$(dd "if=${files[at]}" iflag=skip_bytes,fullblock "skip=${offsets[at]}" "bs=$count" count=1 status=none | base64 -w0)"
      offsets[at]=$((offsets[at] + count)) result=0
    done
  done
  return $result
}

# follow RUN UNTIL TASK HAS_INPUT OFFSET…: reports the `status` and the output, until the `end`, until a `session` is ready, or `once`.
# The queue is queried at growing intervals, and when the run's files show a change: sites forbid frequent queries.
follow() {
  local until=$2 task='' offsets=("${@:5}") files=(setup stdout stderr) now='' seen='' phase file
  local due=0 interval=1 longest=60 active=0 counted=0 is_counted=''
  enter_run "$1"
  if [[ -n $3 ]]; then
    task=$({ grep -azoE -m 1 "^[0-9]+ ${3//./\\.} " values || grep -azo -m 1 "^${3//./_} " values; } | cut -d' ' -f1) || return 0
    files=(/dev/null "logs/$task" /dev/null)
  fi
  if batch_is_managed; then longest=2; fi
  while :; do
    : <.
    [[ -d $PWD ]] || { echo "The run's folder was deleted." >&2 && return 1; }
    if [[ -e values ]] && ((SECONDS >= counted + 3 && longest > 3)); then
      counted=$SECONDS
      (($(count_ended | tr ' ' +) < $(<total))) || is_counted=yes
    fi
    phase=$is_counted
    for file in started exit end setup-failed canceled session/ready runtime/address; do [[ ! -e $file ]] || phase+=$file; done
    if [[ $phase != "$seen" ]]; then seen=$phase due=0 interval=1 active=$SECONDS; fi
    if ((SECONDS >= due)); then
      now=$(status)
      report status "$now"
      [[ ! -s runtime/address ]] || report notebook "$(<runtime/address)"
      [[ -z $4 ]] || touch attached 2>/dev/null || true
      due=$((SECONDS + interval)) interval=$((interval * 3 < longest ? interval * 3 : longest))
      if [[ -n $task ]] && compgen -G "ended/$task.*" >/dev/null; then until=once; fi
    fi
    [[ $until != once && ! -s end && $now != UNKNOWN* && ($until != session || ! -e session/ready) ]] || break
    if send_output; then active=$SECONDS; fi
    if ((SECONDS - active < 5)); then sleep 0.1; else sleep 0.5; fi
  done
  # Another command may have seen the end first.
  [[ ! -s end ]] || report status "$(<end)"
  send_output || true
}

# append_input RUN OFFSET BASE64
append_input() {
  enter_run "$1"
  while [[ -d .muster-secrets ]] && (($2 - $(cat .muster-secrets/read 2>/dev/null) + 0 > INPUT_BUFFER_BYTES)); do
    report waiting && sleep 0.5
  done
  printf %s "$3" | base64 -d | dd of=.muster-secrets/input oflag=seek_bytes "seek=$2" bs=1M conv=notrunc status=none ||
    { [[ ! -d .muster-secrets ]] && report ended; }
}

close_input() { enter_run "$1" && touch input-closed; }

# Whether the run in the current folder has ended. Its ID may then be another job's.
has_ended() { [[ $(status) == UNKNOWN* || -s end ]]; }

signal_run() { enter_run "$1" && { has_ended || batch_signal "$(<job)" "$2"; }; }

# cancel_run RUN [SECONDS]: with SECONDS, the command first gets SIGINT and that long to exit.
cancel_run() {
  enter_run "$1"
  if has_ended; then return; fi
  # The job must be canceled even if the CLI is killed meanwhile, or the disk is full.
  trap '' HUP PIPE
  touch canceled || true
  if [[ -n ${2:-} && -e started && ! -e values ]] && batch_signal "$(<job)" INT; then
    while : <. && [[ ! -e exit ]] && ((SECONDS < $2)); do sleep 0.2; done
    [[ ! -e exit ]] || return 0
  fi
  batch_cancel "$(<job)"
  status >/dev/null
}

# summarize RUN: reports the `usage` of a run that has ended, each `failed` task, and the end of the first one's `log`.
summarize() {
  local steps=''
  enter_run "$1"
  [[ ! -e has-steps ]] || steps=$(batch_step_usage "$(<job)")
  # Each line has seconds, CPU seconds, peak KiB, and the CPUs and MiB that were allocated.
  { find usage ended staging -maxdepth 1 -type f -exec cat {} + 2>/dev/null || true; } |
    awk -v steps="$steps" -v partial="$([[ ! -e has-steps || -n $steps ]] || echo yes)" '
      BEGIN { OFS = "\t"; split(steps, step, " "); cpu = step[1]; peak = step[2] + 0 }
      NF == 5 { all += $1; cpu += $2; if ($1 > longest) longest = $1; if ($3 > peak) peak = $3; cpus = $4; mib = $5 }
      END { if (all > 0) print "muster", "usage", longest, cpu / all, peak, cpus, mib, partial }'
  [[ $(cat end 2>/dev/null) != COMPLETED* ]] || return 0
  if batch_is_managed; then report managed && batch_report_sizes; fi
  if [[ -e values ]]; then report_failed_tasks; else report log "$(tail -qc 2000 stdout stderr | base64 -w0)"; fi
}

report_failed_tasks() {
  local -a codes
  local file task name state count=0
  for file in ended/*.*; do
    file=${file#*/}
    [[ $file == '*.*' ]] || codes[${file%.*}]=${file#*.}
  done
  while read -r -d '' task name _; do
    [[ ${codes[task]:-} != 0 ]] || continue
    state=
    # Only the first ones are shown with their reason.
    if [[ ! -e logs/$task ]]; then state=NOT_STARTED; elif ((count++ < 20)); then state=$(batch_state_from_log "logs/$task"); fi
    report failed "$task" "$name" "${state:-FAILED}" "${codes[task]:-}"
    [[ $count != 1 || $state == NOT_STARTED ]] || report log "$(tail -c 2000 "logs/$task" | base64 -w0)" "$name"
  done <values
}

# list_queue COUNT: for `muster status`. Reports each user's first jobs in each state, and the `total`.
list_queue() {
  if [[ -n $batch ]]; then batch_list_queue; fi |
    awk -F '\t' -v count="$1" '++seen[$2, $3] <= count { print "muster\tjob\t" $0 } END { print "muster\ttotal\t" NR }'
}

# For `muster down`. Reports how many jobs each user has `queued` or running.
count_queue() { batch_list_owners | sort | uniq -c | while read -r count user; do report queued "$count" "$user"; done; }
