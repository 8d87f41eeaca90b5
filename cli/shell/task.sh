# shellcheck shell=bash disable=SC2154,SC2034
# One task of a sweep. It is a part of job.sh.
#
# A task works in an overlay of the run's one input, with its changes on the worker's disk. Where users cannot mount
# overlays, or where srun would start processes outside of one, it gets copies of the small files and links to the rest.

# Limits of what is copied for each task without an overlay.
MAX_COPIED_FILES=500
MAX_COPIED_BYTES=20000000

# overlay_prefix LOWER WORK: sets `prefix` to a command that runs its arguments in LOWER, with changes in WORK/changes.
# Only root can mount, so a second user namespace restores the user's own ID. Without `volatile`, the end of each task
# would flush the worker's whole disk.
overlay_prefix() {
  # shellcheck disable=SC2016
  prefix=(/usr/bin/unshare --map-root-user --mount /bin/sh -c '
    /bin/mount -n -t overlay overlay -o "lowerdir=$1,upperdir=$2/changes,workdir=$2/overlay,userxattr,volatile" "$1" && cd -P "$1" &&
    shift 2 && exec /usr/bin/unshare "$@"' sh "$1" "$2" "--map-user=$UID" "--map-group=${GROUPS[0]}")
  # Apptainer leaves this mount namespace. If nothing stayed in it, a relocated Apptainer could no longer find its files.
  # shellcheck disable=SC2016
  ((${#wrapper[@]} == 0)) || prefix+=(/bin/sh -c '(tail -s 0.2 --pid=$$ -f /dev/null >/dev/null 2>&1 8>&- &); exec "$@"' sh)
  mkdir -p "$2/changes" "$2/overlay"
}

# Decides once for each run and worker how tasks get their folders: it leaves `overlay` or `links.tar` in $shared.
choose_layout() (
  # What killed tasks and earlier runs have left.
  for old in "${shared%/*}"/*; do [[ ! -e $runs/${old##*/}/end ]] || remove "$old" 2>/dev/null; done
  mkdir -p "$shared" && cd "$shared" && exec 8>lock && flock 8 || exit
  [[ ! -e overlay && ! -e links.tar ]] || exit 0
  remove probe links
  if [[ ! -e $run/has-steps ]] && overlay_prefix "$run" "$shared/probe" &&
    "${prefix[@]}" sh -c 'echo >>info && rm -r software && mkdir software' 2>/dev/null; then
    exec touch overlay
  fi
  cp -as "$run/files/" links && find links -type d -exec chmod u+rwx {} + && cd "$run/files" || exit
  count=0 bytes=0
  # Code is small and near the top. It must be copied, because programs find their folder by resolving links.
  find . -type f -printf '%d %s %p\0' | sort -z -k1,1n -k2,2n | while IFS= read -r -d '' entry; do
    entry=${entry#* } size=${entry%% *}
    if ((count < MAX_COPIED_FILES && size * 10 <= MAX_COPIED_BYTES - bytes)); then
      count=$((count + 1)) bytes=$((bytes + size))
      printf '%s\0' "${entry#* }"
    else
      printf '%s\0' "${entry#* }" >&3
    fi
  done >"$shared/copied" 3>"$shared/linked"
  find . -type l -print0 >>"$shared/copied"
  xargs -0r cp -a --remove-destination --parents -t "$shared/links" <"$shared/copied" && xargs -0r chmod a-w <"$shared/linked" || exit
  if [[ -s $shared/linked ]] && mkdir "$run/staging/read-only" 2>/dev/null; then
    echo "The tasks share $(tr -cd '\0' <"$shared/linked" | wc -c) of this folder's files as read-only links. They can replace those, but not write into them."
  fi
  cd "$shared" && tar -cf new.tar -C links . && remove links && mv new.tar links.tar
)

list_task_files() { find . ! -type d -printf '%i,%s,%T@,%C@ %p\0' | LC_ALL=C sort -z; }

# Enters the task's working folder, and sets `work`, `changes` and `prefix`.
enter_task_folder() {
  local shared=$scratch/tasks/${run##*/}
  [[ -e $shared/overlay || -e $shared/links.tar ]] || choose_layout >>"$run/setup" || return
  work=$shared/$task_index.$attempt
  changes=$work/changes
  if [[ -e $shared/overlay ]]; then overlay_prefix "$PWD" "$work" && return; fi
  [[ ! -e $run/has-steps ]] || work=$run/staging/$task_index.$attempt
  changes=$work/tree/parent/files
  mkdir -p "$changes" && cd "$changes" && tar -xpf "$shared/links.tar" || return
  # A task may well change its own input, as gzip does.
  if [[ -L $MUSTER_VALUE && -f $MUSTER_VALUE && $(readlink -- "$MUSTER_VALUE") == "$run"/files/* ]]; then
    cp -p --remove-destination -- "$run/files/$MUSTER_VALUE" "$MUSTER_VALUE" && chmod u+w -- "$MUSTER_VALUE" || return
  fi
  list_task_files >"$work/before"
}

# stage_results FOLDER: copies what the task has written there, if anything.
stage_results() {
  local name skipped=()
  cd "$changes" || return
  save_log "${output_file:-$error_file}" "$run/logs/$task_index"
  if [[ -e $work/before ]]; then
    find . -type d ! -perm -700 -exec chmod u+rwx {} \;
    list_task_files | LC_ALL=C comm -z -12 "$work/before" - | cut -z -d' ' -f2- | xargs -0r rm -f
    # What it has written above its folder goes where it would with an overlay.
    (cd ../.. && find . -path ./parent/files -prune -o ! -type d -exec cp -a --parents -t "$run/tree" {} +) || return
  fi
  for name in "${never_copied[@]}"; do skipped+=(-name "$name" -o); done
  # An overlay records a deletion as a device.
  find . \( "${skipped[@]}" -false \) -prune -o \( -type f -o -type l \) -print0 >"$work/results" || return
  [[ -s $work/results ]] || return 0
  mkdir "$1" && xargs -0 cp -P --preserve=mode,timestamps --parents -t "$1" <"$work/results"
}

run_task() {
  local record at prefix=() work='' changes staged=$run/staging/$task_index.$attempt.results
  [[ ! -e setup-failed ]] || exit "$SETUP_FAILED"
  IFS= read -r -d '' record < <(LC_ALL=C grep -az -m 1 "^$task_index " values) || exit
  record=${record#* }
  export MUSTER_TASK=${record%% *} MUSTER_VALUE=${record#* }
  for at in "${!command[@]}"; do command[at]=${command[at]//\{\}/"$MUSTER_VALUE"}; done

  # Only the last attempt counts, even if an earlier one is still running on a worker that was given up.
  echo "$attempt" >"attempts/$task_index" || exit
  ((attempt == 0)) || remove "ended/$task_index".* "tasks/$MUSTER_TASK"
  [[ -e started ]] || : >started
  set_up_job
  if [[ -n $has_files ]]; then enter_task_folder || exit; fi
  run_command "$staged.usage" none "${prefix[@]}"
  if [[ -n $has_files ]] && ! stage_results "$staged"; then
    echo "muster: cannot save this task's results in $run" >&2
    code=74
  fi
  cd "$run" || exit
  if [[ $(<"attempts/$task_index") == "$attempt" ]]; then
    [[ ! -d $staged ]] || mv -T "$staged" "tasks/$MUSTER_TASK" || exit
    [[ ! -s logs/$task_index ]] || ln -f "logs/$task_index" "tasks/$MUSTER_TASK.log" 2>/dev/null || cp "logs/$task_index" "tasks/$MUSTER_TASK.log"
    # After SIGTERM, even an exit code of 0 does not mean that the work is done.
    [[ -n $is_terminated ]] || { : >>"$staged.usage" && mv "$staged.usage" "ended/$task_index.$code"; }
  fi
  [[ ! -d $work/overlay/work ]] || chmod -R u+rwx "$work/overlay/work"
  remove "$staged" ${work:+"$work"}
  exit "$code"
}
