# shellcheck shell=bash disable=SC2154,SC2164
# What the CLI calls on the login node to move a run's input, data and results. It continues head.sh.
# A LIST is the base64 of relative paths that each end with NUL.

decode() { printf %s "$1" | base64 -d; }

# Sets `share` to the option of cp that avoids a second copy. BeeGFS and AFS have no hard links between folders.
detect_links() {
  share=--reflink=auto
  if mkdir -p ".link-$$/in" && : >".link-$$/file" && ln ".link-$$/file" ".link-$$/in"; then share=--link; fi 2>/dev/null
  rm -rf ".link-$$"
}

# prune FOLDER LIST: deletes what the laptop no longer has.
prune() {
  find "$1" -type d ! -perm -700 -exec chmod u+rwx {} \;
  find "$1" -mindepth 1 -printf '%P\0' | sort -z | comm -z -23 - <(decode "$2" | sort -z) | (cd "$1" && xargs -0r rm -rf --)
}

prepare_upload() {
  mkdir -p "$runs/.uploads/$1"
  touch "$runs/.uploads/.$1.used"
  # A sweep has write-protected the files that it shares with the upload, and rsync would undo that.
  find "$runs/.uploads/$1" -type f -links +1 ! -perm -u+w -exec sh -c '
    for file; do cp -p --reflink=auto "$file" "$0" && mv -f "$0" "$file"; done' "$runs/.uploads/$1.copy" {} +
}

# put_links FOLDER LIST: creates symbolic links in a folder of the home. Each path in the list is followed by its target.
put_links() {
  local path target
  decode "$2" | while IFS= read -r -d '' path && IFS= read -r -d '' target; do
    rm -rf -- "${HOME:?}/$1/$path"
    ln -sT -- "$target" "$HOME/$1/$path"
  done
}

# copy_input PROJECT LIST: gives the run its own copy of the upload. A sweep's tasks never write to it.
copy_input() {
  local share=--reflink=auto
  prune "$runs/.uploads/$1" "$2"
  [[ ! -e values ]] || detect_links
  remove files tree
  # Scripts write to ../results and the like, which must not be a folder of ours.
  mkdir -p tree/parent
  cp -a "$share" "$runs/.uploads/$1" tree/parent/files
  ln -s tree/parent/files files
  list_files >manifest
}

# Lists the run's files with what changes when they do. The links to its data are not among them.
list_files() {
  local name skipped=() stamp=%s,%T@,%C@
  for name in "${never_copied[@]}"; do skipped+=(-name "$name" -o); done
  # Each new hard link changes the ctime.
  [[ ! -e values ]] || stamp=%s,%T@
  find files/ -mindepth 1 \( "${skipped[@]}" -lname '/*/.data/*' -o -lname '/*/data/s3-*' \) -prune \
    -o \( -type f -o -type l \) -printf "$stamp %P\0" | sort -z
}

paths_of() { cut -z -d' ' -f2- | sort -z; }

# Data is synced into .data/ID/next. Each state of it is then frozen as .data/ID/VERSION, so no run sees it change.

# find_data ID VERSION COUNT [UPLOADED]: reports `present` if that version has all its entries; sites purge old files.
find_data() {
  mkdir -p "$runs/.data/$1"
  touch "$runs/.data/.$1.used"
  cd "$runs/.data/$1"
  if [[ -d $2 && $(find "$2" -mindepth 1 -printf . | wc -c) == "$3" ]]; then touch "$2" && report present && return; fi
  # It may have been uploaded as a part of the project before.
  if [[ -n ${4:-} && ! -e next && -d $runs/.uploads/$4 && ! -L $runs/.uploads/$4 ]]; then mv "$runs/.uploads/$4" next; fi
  mkdir -p next
}

# freeze_data ID VERSION LIST
freeze_data() {
  cd "$runs/.data/$1"
  prune next "$3"
  detect_links
  remove new "$2"
  cp -a "$share" next new
  touch new
  chmod -R a-w new
  mv -T new "$2"
}

# link_data PATH ID VERSION [FILE]: also deletes the older versions that no run with files uses.
link_data() {
  local old file
  mkdir -p "$(dirname "files/$1")"
  ln -sfT "$runs/.data/$2/$3${4:+/$4}" "files/$1"
  echo "$3" >>data-versions
  for old in "$runs/.data/$2"/v-*; do
    [[ $old -ot $runs/.data/$2/$3 ]] || continue
    for file in "$index"/*/data-versions; do
      if [[ ! -e ${file%/*}/end ]] && grep -qsx "${old##*/}" "$file"; then continue 2; fi
    done
    remove "$old"
  done
}

# continue_sweep RUN: makes the results of repeated tasks go where they would have gone in that run.
continue_sweep() {
  cp "$index/$1/taken" inherited 2>/dev/null || true
  cp "$index/$1/first-job" . 2>/dev/null || cp "$index/$1/job" first-job
}

# collect RUN: gathers the new and changed files in results/, as they are to arrive on the laptop. Reports the count
# and bytes of the `results`, unless they were fetched already, and some of what is not passed on: a `link` that leads
# outside, and a file that the job has `deleted`. It also reports how many files and links are `expected` to arrive.
collect() {
  enter_run "$1"
  [[ -d files ]] || return 0
  remove results merging
  mkdir results
  touch collected
  detect_links
  # What the installation has generated is no result. A running job may delete a file at any time.
  list_files >current || ! has_ended
  comm -z -13 manifest current | paths_of | comm -z -23 - <(sort -z software/generated 2>/dev/null) |
    (cd files && xargs -0r cp -a "$share" --parents -t "$OLDPWD/results" --) || ! has_ended
  [[ ! -e values ]] || collect_tasks
  collect_outside tree/parent files outside
  collect_outside tree parent outside-2
  find results -type l -printf '%d\t%l\t%P\n' | awk -F'\t' '($2 ~ /^\// || gsub(/\.\.(\/|$)/, "", $2) >= $1) && n++ < 5 { print "muster\tlink\t" $3 }'
  comm -z -23 <(paths_of <manifest) <(paths_of <current) | tr '\n\0' ' \n' | sed -n '1,5s/^/muster\tdeleted\t/p'
  find results ! -type d -printf '%s\n' | awk '{ bytes += $1 } END { printf "muster\tresults\t%d\t%.0f\n", NR, bytes }'
  report expected "$(find results -type f -printf . | wc -c)" "$(count_safe_links)"
}

# Counts the links that every version of rsync --safe-links passes on: any ".." is at the start, and stays in results/.
count_safe_links() {
  find results -type l -printf '%d\t%l\0' | tr '\n\0' ' \n' | awk -F'\t' '
    { for (up = 0; sub(/^\.\.\//, "", $2); up++); }
    NF == 2 && up < $1 && $2 !~ /^\/|(^|\/)\.\.(\/|$)/ { count++ }
    END { print count + 0 }'
}

# list_results RUN: reports a LIST of what `collect` has gathered, in pieces.
list_results() {
  enter_run "$1"
  find results -mindepth 1 -printf '%P\0' | base64 -w 65536 | sed 's/^/muster\tlist\t/'
}

# collect_outside FOLDER OWN NAME: adds what the job has written above its folder as job-ID/NAME, and reports it as `outside`.
collect_outside() {
  local target
  [[ -n $(find "$1" -path "$1/$2" -prune -o ! -type d -print -quit) ]] || return 0
  target=job-$(cat first-job 2>/dev/null || cat job)/$3
  mkdir -p "results/$target"
  find "$1" -mindepth 1 -maxdepth 1 ! -name "$2" -exec cp -a "$share" -t "results/$target" {} +
  report outside "$target"
}

# A path that only one task has written is kept. The others, and the logs, go to job-ID/TASK.
collect_tasks() {
  local -A writers folders succeeded=()
  local own kind entry path task name
  own=$PWD/results/job-$(cat first-job 2>/dev/null || cat job)
  cp -a "$share" tasks merging
  find merging results -type d ! -perm -700 -exec chmod u+rwx {} \;
  mkdir -p "$own"
  find merging -maxdepth 1 -type f -size +0 -exec mv -f -t "$own" {} +
  # One task cannot show yet which of its files collide.
  if (($(find merging -mindepth 1 -maxdepth 1 -type d | wc -l) < 2)) && ! has_ended; then remove merging/*; fi

  # Paths are compared in lower case, as a Mac does.
  touch inherited
  while IFS= read -r -d '' path; do writers[/$path]=x; done <inherited
  while read -r -d '' task name _; do [[ ! -e ended/$task.0 ]] || succeeded[$name]=yes; done <values
  find merging -mindepth 2 -printf '%y%P\0' >entries
  while IFS= read -r -d '' entry; do
    path=${entry#*/}
    if [[ $entry == d* ]]; then folders[/${path,,}]=x; else writers[/${path,,}]+=x; fi
  done <entries
  cp inherited taken
  while IFS= read -r -d '' entry; do
    kind=${entry::1} entry=${entry:1} path=${entry#*/} path=${path,,}
    [[ $kind != d ]] || continue
    if [[ ${writers[/$path]} != x || -n ${folders[/$path]:-} ]]; then printf '%s\0' "$entry"
    elif [[ -z ${succeeded[${entry%%/*}]:-} ]]; then continue
    fi
    printf '%s\0' "$path" >&3
  done <entries >colliding 3>>taken
  (cd merging && xargs -0r cp -a "$share" --parents -t "$own" -- <../colliding && xargs -0r rm -f -- <../colliding)
  # If only one task has completed, those that are repeated may yet collide with it. job-ID/*/FILE must then have all.
  name=${!succeeded[*]}
  if [[ -n $name && -d merging/$name && ! -e first-job ]] && (($(<total) > 1)) && has_ended; then
    cp -af "$share" -t "$own" "merging/$name"
  fi
  find merging -mindepth 1 -maxdepth 1 -type d -printf '%p/.\0' | xargs -0r cp -af "$share" -t results
  find results -mindepth 1 -type d -empty -delete
  remove merging entries colliding
}

# keep_results RUN PROJECT LIST [FROM TO]…: adds what the laptop has accepted to its upload, so that it is not sent back.
keep_results() (
  upload=$runs/.uploads/$2
  enter_run "$1" && detect_links && cd results && [[ -d $upload ]] || exit 0
  decode "$3" | xargs -0r cp -a "$share" --remove-destination --parents -t "$upload" -- || true
  shift 3
  while (($# > 0)); do
    cp -aT "$share" --remove-destination -- "$1" "$upload/$2" || true
    shift 2
  done
)

# release RUN …: calls keep_results and deletes the run's files, or reports `in-use` if other jobs may still write there.
release() {
  local queued
  enter_run "$1"
  [[ -d files ]] || return 0
  if ! queued=$(batch_list_folders 2>/dev/null) || [[ $queued == */$1/tree* || $queued == */$1/staging/* ]] ||
    [[ -n $(find tree -newer collected ! -newermt now -print -quit) ]]; then
    report in-use
    return
  fi
  keep_results "$@"
  rm files
  remove tree results tasks staging attempts current collected runtime session data-versions
  touch fetched
}
