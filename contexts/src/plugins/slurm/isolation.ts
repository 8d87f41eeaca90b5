import { DETECTED_CONFIG, NO_LIMITS_COMMENT, releaseOf, SCRIPT_FOLDER } from './layout.ts'

/** Has one file per running job, named `UID.JOB`. */
export const JOBS_FOLDER = '/run/muster-slurm-jobs'
const GENERATED = '# Generated whenever slurmd starts. Remove this line to keep your own version.'

/** Where a worker has `PREPARE_NAMESPACES`. */
export const NAMESPACES_SCRIPT = `${SCRIPT_FOLDER}/prepare-namespaces`

/**
 * Returns shell commands that find out how this machine can isolate jobs. They print lines for `slurm.conf`, and write
 * `cgroup.conf` and `job_container.conf`. The plan cannot know this, and it can change with a reboot.
 *
 * @param tmpFolder - holds the private temporary folder of each job
 */
export function detectIsolation(tmpFolder: string): string {
  return `release=${releaseOf('slurmd')}
# EPEL installs Slurm's example, which turns all limits off, as cgroup.conf.
is_as_packaged() { rpm -qf "$1" >/dev/null 2>&1 && ! rpm -Vf "$1" | grep -q "^..5.* $1$"; }
generate() {
  file=/etc/slurm/$1
  shift
  if [ ! -s "$file" ] || grep -qxF '${GENERATED}' "$file" || is_as_packaged "$file"; then
    printf '%s\\n' '${GENERATED}' "$@" >"$file"
  fi
}

cgroups=/sys/fs/cgroup
if [ ! -e $cgroups/cgroup.controllers ]; then problem='the machine has no cgroup v2'
elif [ ! -w $cgroups/cgroup.subtree_control ]; then problem='its cgroups are read-only'
elif ! grep -qw memory $cgroups/cgroup.controllers; then problem='its cgroups have no memory controller'
elif ! grep -qw cpuset $cgroups/cgroup.controllers; then problem='its cgroups have no cpuset controller'
elif [ ! -S /run/dbus/system_bus_socket ]; then problem='D-Bus, which Slurm needs for cgroups, is not running'
else problem=
fi
if [ -z "$problem" ]; then
  echo ProctrackType=proctrack/cgroup
  echo TaskPlugin=task/cgroup
  # A device filter is a BPF program, which an unprivileged container cannot load.
  if grep -q ' 4294967295$' /proc/self/uid_map; then devices=yes; else devices=no; fi
  # By default, only a job's shell gets SIGTERM, and it runs no trap while it waits for a command.
  if [ "$release" -ge 2311 ]; then signals=SignalChildrenProcesses=yes; else signals=; fi
  generate cgroup.conf CgroupPlugin=cgroup/v2 ConstrainCores=yes ConstrainRAMSpace=yes ConstrainSwapSpace=yes ConstrainDevices=$devices $signals
else
  echo "${NO_LIMITS_COMMENT}$problem, so CPUs are not limited, and memory only by polling"
  echo ProctrackType=proctrack/linuxproc
  echo JobAcctGatherParams=UsePss,OverMemoryKill
  echo JobAcctGatherFrequency=task=10
  if [ "$release" -ge 2405 ]; then generate cgroup.conf CgroupPlugin=disabled; else generate cgroup.conf; fi
fi

mkdir -p -m 755 ${tmpFolder}
# Incus moves a container to other CPUs at any time, so the script also runs before each job.
if systemd-detect-virt --container --quiet; then init_script=${NAMESPACES_SCRIPT}; else init_script=; fi
# Before 23.02, a job with a private /tmp cannot use an automounter, which CernVM-FS needs.
if { [ "$release" -ge 2302 ] || ! command -v automount >/dev/null; } &&
  unshare --mount sh -c 'mount --bind ${tmpFolder} /tmp && mount -t tmpfs tmpfs /dev/shm' 2>/dev/null &&
  { [ -z "$init_script" ] || "$init_script"; }; then
  if [ "$release" -ge 2511 ]; then echo NamespaceType=namespace/tmpfs; else echo JobContainerType=job_container/tmpfs; fi
  if [ "$release" -ge 2302 ]; then options='Shared=true Dirs=/tmp,/var/tmp,/dev/shm'; else options=; fi
  generate job_container.conf AutoBasePath=true "BasePath=${tmpFolder} $options\${init_script:+ InitScript=$init_script}"
fi`
}

/**
 * Makes sure that Slurm can bind-mount a job's mount namespace, on whichever CPU it creates it, and fails otherwise.
 *
 * Linux allows that only if the namespace has a higher ID than the caller's. Since 6.18, each CPU takes IDs from its own
 * batch of 4096, so in a container a CPU with an older batch fails every job (see canonical/snapd#17376). The script uses
 * up such a batch, which takes about a second. IDs only grow, so a CPU that has passed once is not checked again.
 */
export const PREPARE_NAMESPACES = `folder=/run/muster-slurm-namespaces
# A namespace cannot be bound below a shared mount.
mountpoint -q $folder || { mkdir -p $folder && mount -t tmpfs --make-private -o mode=700 tmpfs $folder; } || exit

prepare_cpu() {
  probe=$(mktemp $folder/probe.XXXXXX) || return
  # All types of namespace share the IDs, so each round uses 512.
  use_ids=$(printf 'unshare --uts --cgroup %.0s' $(seq 256))
  for round in $(seq 10); do
    if taskset -c "$1" unshare --mount="$probe" true 2>/dev/null; then
      umount "$probe" && mv "$probe" "$folder/cpu-$1"
      return
    fi
    taskset -c "$1" $use_ids true || break
  done
  rm -f "$probe"
  echo "A job on CPU $1 cannot have a private /tmp, because its mount namespace cannot be bound." >&2
  return 1
}

pids=
for range in $(sed -n 's/^Cpus_allowed_list://p' /proc/self/status | tr , ' '); do
  for cpu in $(seq "\${range%-*}" "\${range#*-}"); do
    [ ! -e "$folder/cpu-$cpu" ] || continue
    prepare_cpu "$cpu" &
    pids="$pids $!"
  done
done
for pid in $pids; do wait "$pid" || exit; done`

/**
 * Gives Ubuntu the default of the other distributions. An AppArmor profile would be no narrower, because it would have to
 * cover `unshare` and programs in the users' own folders. In a container, the setting is the host's and cannot be changed.
 */
export const ALLOW_USER_NAMESPACES = 'sysctl -qw kernel.apparmor_restrict_unprivileged_userns=0 2>/dev/null || true'

/** The part of the prolog that tells the epilog which jobs are running. */
export const RECORD_JOB = `mkdir -p -m 700 ${JOBS_FOLDER}
flock ${JOBS_FOLDER} touch "${JOBS_FOLDER}/$SLURM_JOB_UID.$SLURM_JOB_ID"`

/**
 * Runs as root after a job, and removes what cgroups and a private /tmp would have removed, where there are none. It
 * must not exit, and must not touch /home, whose server may be away.
 */
export const CLEAN_UP = `uid=$SLURM_JOB_UID
cd /
mkdir -p -m 700 ${JOBS_FOLDER}
# The user's next job waits in its prolog.
exec 9<${JOBS_FOLDER}
flock 9
rm -f "${JOBS_FOLDER}/$uid.$SLURM_JOB_ID"
# After a user's last job, everything of that user is left over. That is not true for a system account.
is_last=
[ "$uid" -lt 1000 ] || ls ${JOBS_FOLDER} | grep -q "^$uid\\\\." || is_last=yes

if ! grep -qx ProctrackType=proctrack/cgroup ${DETECTED_CONFIG}; then
  is_left_over() {
    # A login session is in another cgroup than slurmd.
    [ "$(cat /proc/$1/cgroup)" = "$(cat /proc/$$/cgroup)" ] || return
    [ -n "$is_last" ] || [ "$(grep -czE "^(SLURM_JOB_ID=$SLURM_JOB_ID|SLURM_TASK_PID=.*)$" /proc/$1/environ)" = 2 ]
  }
  # A process may fork while the others are killed.
  for attempt in 1 2 3 4 5; do
    found=
    for pid in $(find /proc -maxdepth 2 -path '/proc/[0-9]*/task' -uid "$uid" | cut -d/ -f3); do
      if is_left_over "$pid" && kill -KILL "$pid"; then found=yes; fi
    done
    [ -n "$found" ] || break
  done 2>/dev/null
fi

shared='/tmp /var/tmp /dev/shm'
if grep -q 'Type=.*/tmpfs$' ${DETECTED_CONFIG}; then
  if grep -q Dirs= /etc/slurm/job_container.conf; then shared=; else shared=/var/tmp; fi
fi
if [ -n "$is_last" ] && [ -n "$shared" ]; then
  # As the user, so that no link can redirect it to another user's files. The user could stop it, hence the timeout.
  find_own() {
    timeout --signal=KILL 300 setpriv --reuid="$uid" --regid="$SLURM_JOB_GID" --clear-groups \\
      find $shared -xdev -mindepth 1 -uid "$uid" "$@" 2>/dev/null 9<&-
  }
  # Nothing can be deleted from a read-only folder.
  find_own -type d ! -perm -700 -exec chmod u+rwx {} \\;
  find_own -delete
fi
exec 9<&-`
