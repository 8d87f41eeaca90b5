import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'

/**
 * The bash scripts that run on the head. Each can be repeated after a lost connection. A run's folder has:
 *
 * - `info`, `job.sh`, `job`: its description, its batch script, and Slurm's ID once it is submitted
 * - `files/`, `manifest`: its own copy of the user's folder, and what that contained at first
 * - `stdout`, `stderr`, `exit`, `end`: its output, the command's exit code, and its final status
 * - `results/`: hard links to the new and changed files. It is deleted with `files/` once they are fetched
 */
export const RUNS_FOLDER = 'muster-runs'

/** Names that are copied in neither direction: version control, caches, and software that is built for one computer. */
export const NEVER_COPIED = [
  '.git',
  '.hg',
  '.svn',
  '.venv',
  '.pixi',
  '.tox',
  'node_modules',
  '__pycache__',
  '.ipynb_checkpoints',
  '.mypy_cache',
  '.pytest_cache',
  '.ruff_cache',
  '.DS_Store',
  '.muster-results-*',
  '.muster-review-*',
] as const

/** Number of runs that are listed and searched, newest first. */
const MAX_RUNS = 500
/** Output bytes per report. It is a multiple of three, so a full chunk has no base64 padding. */
const CHUNK_BYTES = 3 * 2 ** 16

const COMMON = String.raw`set -eu -o pipefail
export LC_ALL=C
runs=$HOME/${RUNS_FOLDER}
report() { local IFS=$'\t'; printf 'muster\t%s\n' "$*"; }
remove() { for path; do [ ! -e "$path" ] || { find "$path" -type d ! -perm -700 -exec chmod u+rwx {} \; ; rm -rf "$path"; }; done; }
manifest() {
  find files -mindepth 1 \( ${NEVER_COPIED.map((name) => `-name '${name}'`).join(' -o ')} \) -prune \
    -o \( -type f -o -type l \) -printf '%s,%T@,%C@ %P\0' | sort -z
}
# Prints STATE|EXIT CODE|NODE|REASON for the run in the current folder. Job IDs can repeat, so the folder must match too.
status() {
  if [ -s end ]; then cat end; return; fi
  local id line state node folder reason code
  id=$(<job)
  if ! line=$(squeue --noheader --states=all "--jobs=$id" '--Format=State:|,NodeList:|,WorkDir:|,Reason:' 2>&1); then
    [[ $line == *'Invalid job id'* ]] || { echo 'UNAVAILABLE|||'; return; }
  fi
  IFS='|' read -r state node folder reason <<<"$line"
  if [ "$(basename "$folder")" != "$(basename "$PWD")" ]; then
    line=$(timeout 10 sacct --noheader --parsable2 --allocations "--jobs=$id" --format=State,NodeList,WorkDir 2>/dev/null | tail -n 1) || line=
    IFS='|' read -r state node folder <<<"$line"
    reason=
    [[ $(basename "$folder") == "$(basename "$PWD")" && $state != RUNNING && $state != PENDING ]] || state=UNKNOWN node=
    read -r state _ <<<"$state"
  fi
  case $state in
    COMPLETED | FAILED | CANCELLED | TIMEOUT | OUT_OF_MEMORY | NODE_FAIL | PREEMPTED | BOOT_FAIL | DEADLINE | UNKNOWN) ;;
    *) echo "$state||$node|$reason"; return ;;
  esac
  code=$(cat exit 2>/dev/null) || code=
  # Without cgroups, Slurm gives the reason only in the job's output.
  if [ "$state" != COMPLETED ] && line=$(tail -n 20 stderr 2>/dev/null | grep -a 'slurmstepd\|error:'); then
    case $line in
      *'xceeded job memory limit'* | *'exceeded memory limit'* | *oom[-_]kill*) state=OUT_OF_MEMORY ;;
      *'DUE TO TIME LIMIT'*) state=TIMEOUT ;;
      *'CANCELLED AT'*) [ "$state" != UNKNOWN ] || state=CANCELLED ;;
    esac
  fi
  line="$state|$code|$node|$reason"
  [ "$state" = UNKNOWN ] || { echo "$line" >"end.$$" && mv "end.$$" end; } 2>/dev/null || true
  echo "$line"
}
`

const inRun = (run: string) => `${COMMON}cd "$runs"/${quoteShell(run)}\n`

/** Path of the cluster's copy of a folder, relative to the home. It is kept, so that only changes are uploaded. */
export function uploadFolder(project: string): string {
  return `${RUNS_FOLDER}/.uploads/${project}`
}

/** Creates the folders, and reports each `node` that Slurm knows or `missing` programs. */
export function prepareScript(project: string): string {
  return `${COMMON}
for program in sbatch rsync; do command -v $program >/dev/null || report missing $program; done
mkdir -p -m 700 "$runs"
mkdir -p "$HOME"/${uploadFolder(project)}
# One line per size. Nodes that are yet to be launched are listed only with --future.
{ scontrol --future --oneliner show nodes 2>/dev/null || true; } | awk '/^NodeName=/ {
  split("", field); for (i = 1; i <= NF; i++) { at = index($i, "="); field[substr($i, 1, at - 1)] = substr($i, at + 1) }
  print "muster\\tnode\\t" field["CPUTot"] "\\t" field["RealMemory"] "\\t" field["Gres"] }' | sort -u`
}

/** What {@link submitScript} submits. */
export interface Submission {
  readonly run: string
  readonly project: string
  /** One line of JSON. */
  readonly info: string
  /** The uploaded paths; undefined for a job that runs in the home folder. */
  readonly paths: readonly string[] | undefined
  /** A bash command. `$run` is the run's folder. */
  readonly command: string
  readonly sbatchOptions: readonly string[]
}

/** Copies the uploaded files for one run, and submits it. Reports `job` with the ID, or `rejected` with Slurm's message. */
export function submitScript({ run, project, info, paths, command, sbatchOptions }: Submission): string {
  const batch = `#!/bin/bash -l
run=$HOME/${RUNS_FOLDER}/${run}
rm -f "$run/exit"
cd ${paths === undefined ? '"$HOME"' : '"$run/files"'} || exit
export PYTHONUNBUFFERED=1
# Debian and Ubuntu have only python3.
if ! command -v python >/dev/null && python=$(command -v python3); then
  mkdir -p "$run/bin" && ln -sf "$python" "$run/bin/python" && PATH=$PATH:$run/bin
fi
# NFS would keep the output on this worker for up to 30 seconds.
(while sleep 1; do sync "$run/stdout" "$run/stderr"; done) >/dev/null 2>&1 &
flusher=$!
# When the job is canceled, give the command time to finish.
trap : TERM
${command}
code=$?
kill $flusher 2>/dev/null
echo $code >"$run/exit"
exit $code`
  const list = Buffer.from((paths ?? []).map((path) => `${path}\0`).join('')).toString('base64')
  const copy = String.raw`upload=$HOME/${uploadFolder(project)}
  base64 -d <<<'${list}' | sort -z >uploaded
  find "$upload" -type d ! -perm -700 -exec chmod u+rwx {} \;
  find "$upload" -mindepth 1 -printf '%P\0' | sort -z | comm -z -23 - uploaded | (cd "$upload" && xargs -0r rm -rf --)
  remove files uploaded
  cp -a --reflink=auto "$upload" files
  manifest >manifest`
  return `${COMMON}
mkdir -p "$runs"/${run}
cd "$runs"/${run}
exec 9>lock
flock 9
if [ ! -s job ]; then
  trap '[ -s job ] || remove "$PWD"' EXIT
  ${paths === undefined ? '' : copy}
  printf '%s\\n' ${quoteShell(info)} >info
  printf '%s\\n' ${quoteShell(batch)} >job.sh
  if ! id=$(env -u LC_ALL sbatch --parsable ${sbatchOptions.map(quoteShell).join(' ')} \\
    "--chdir=$PWD" --output=stdout --error=stderr --open-mode=append job.sh 2>rejection); then
    report rejected "$(tr '\\n\\t' '  ' <rejection)"
    exit
  fi
  echo "$id" | cut -d';' -f1 >job.new
  mv job.new job
fi
report job "$(<job)"`
}

/** Reports each `run`, newest first: its name, job ID, status, whether it has files, and its info. */
export function listScript(job?: string): string {
  return `${COMMON}
[ -d "$runs" ] || exit 0
cd "$runs"
for file in $(find . -mindepth 2 -maxdepth 2 -name job -printf '%T@ %P\\n' | sort -rn | cut -d' ' -f2${job === undefined ? ` | sed -n 1,${MAX_RUNS}p` : ''}); do
  ${job === undefined ? '' : `read -r id <"$file"; [ "$id" = ${quoteShell(job)} ] || continue`}
  run=$(dirname "$file")
  (cd "$run" && report run "$run" "$(<job)" "$(status)" "$([ ! -d files ] || echo files)" "$(<info)")
done`
}

/** Reports `stdout` and `stderr` from these offsets in base64, and the `status` every two seconds until the job ends. */
export function followScript(
  run: string,
  offsets: Readonly<Record<'stdout' | 'stderr', number>>,
  isFollowing: boolean,
): string {
  return `${inRun(run)}
declare -A offset=([stdout]=${offsets.stdout} [stderr]=${offsets.stderr})
send() {
  local name data padding more=yes
  while [ -n "$more" ]; do
    more=
    for name in stdout stderr; do
      [ -e $name ] || continue
      data=$(dd if=$name iflag=skip_bytes skip=\${offset[$name]} bs=${CHUNK_BYTES} count=1 status=none | base64 -w0)
      [ -n "$data" ] || continue
      report $name "$data"
      padding=\${data: -2}
      padding=\${padding//[^=]/}
      offset[$name]=$((offset[$name] + \${#data} / 4 * 3 - \${#padding}))
      [ \${#data} -lt ${(CHUNK_BYTES / 3) * 4} ] || more=yes
    done
  done
}
while :; do
  now=$(status)
  report status "$now"
  if [ -s runtime/address ]; then report notebook "$(<runtime/address)"; fi
  send
  [[ ${isFollowing} == true && ! -s end && $now != UNKNOWN* ]] || break
  for _ in 1 2 3 4; do sleep 0.4; send; done
done
# The job may have ended since its status was read, if another command has seen that.
if [ -s end ]; then report status "$(<end)"; send; fi`
}

/** Links the new and changed files into `results/`. Reports `results` unless the files were already fetched. */
export function collectScript(run: string): string {
  return `${inRun(run)}
[ -d files ] || exit 0
remove results
mkdir results
touch collected
manifest | comm -z -13 manifest - | cut -z -d' ' -f2- | (cd files && xargs -0r cp -Pl --parents -t ../results --)
report results`
}

/** Deletes a run's files. Reports `in-use` instead if other jobs run there, or have written since the collection. */
export function releaseScript(run: string): string {
  return `${inRun(run)}
[ -d files ] || exit 0
if ! folders=$(squeue --me --noheader --format=%Z 2>/dev/null) || [[ $folders == */${run}/files* ]] ||
  [ -n "$(find files -newer collected ! -newermt now -print -quit)" ]; then
  report in-use
else
  mv files fetched
  remove fetched results manifest collected runtime bin
fi`
}

/** Reports how many jobs each user has `queued` or running in Slurm. */
export const QUEUE_SCRIPT = `${COMMON}
squeue --noheader --format=%u | sort | uniq -c | while read -r count user; do report queued "$count" "$user"; done`

/** Cancels all jobs in Slurm or HTCondor. Without sudo, it cancels the user's own. */
export const CANCEL_ALL_SCRIPT = `if command -v scancel; then
  squeue --noheader --format=%F | sort -u | xargs -r sudo -n scancel || scancel --me
else
  sudo -n condor_rm -all || condor_rm "$USER"
fi`

/** Cancels a run's job, unless it has ended. */
export function cancelScript(run: string): string {
  return `${inRun(run)}
now=$(status)
[[ -s end || $now == UNKNOWN* ]] || scancel "$(<job)"`
}

/**
 * The command of a notebook's job. The server listens on the worker's loopback, and writes its port and token to
 * `runtime/address`. A token from a file appears neither in an argument list nor in Jupyter's log.
 */
export const NOTEBOOK_COMMAND = String.raw`(
  set -e
  own=$HOME/.local/share/muster/jupyter
  if ! lab=$(command -v jupyter-lab); then
    lab=$own/bin/jupyter-lab
    mkdir -p "$own"
    exec 9>"$own.lock"
    flock 9
    if [ ! -e "$own/installed" ] || ! "$lab" --version >/dev/null 2>&1; then
      echo "Installing JupyterLab into $own. This takes a minute, and only once."
      if ! python3 -m venv --clear --system-site-packages "$own" >/dev/null 2>&1; then
        # Debian's Python has no pip without the package python3-venv, and installing that would need root.
        python3 -m venv --clear --system-site-packages --without-pip "$own"
        if ! (cd "$own" && apt-get download -qq python3-pip-whl && dpkg-deb -x python3-pip-whl_*.deb .); then
          echo "Cannot get pip. Add the package python3-venv to the workers' context." >&2
          exit 1
        fi
        wheel=$(echo "$own"/usr/share/python-wheels/pip-*.whl)
        "$own/bin/python" "$wheel/pip" install --quiet --no-index "$wheel"
      fi
      "$own/bin/python" -m pip install --quiet --disable-pip-version-check jupyterlab
      touch "$own/installed"
    fi
    exec 9>&-
    PATH=$own/bin:$PATH
  fi
  export JUPYTER_RUNTIME_DIR=$run/runtime JUPYTER_TOKEN_FILE=$run/runtime/token
  unset JUPYTER_TOKEN
  rm -rf "$run/runtime"
  mkdir -m 700 "$run/runtime"
  od -An -N24 -tx1 /dev/urandom | tr -d ' \n' >"$JUPYTER_TOKEN_FILE"
  (
    until port=$(grep -hsoP '"port": \K[0-9]+' "$run"/runtime/jpserver-*.json); do sleep 0.5; done
    echo "$port $(<"$JUPYTER_TOKEN_FILE")" >"$run/runtime/address"
  ) >/dev/null 2>&1 &
  exec "$lab" --no-browser --allow-root --ip=127.0.0.1 --port=$((20000 + RANDOM % 10000))
)`
