import { HOME, JOB_SECRETS } from '../../resources/cluster-setup.ts'
import type { Resource } from '../../resources/resource.ts'
import { planTimer, scriptFile, textFile } from './layout.ts'

const SCRIPT = '/usr/local/lib/muster-job-secrets'
/** Has the cluster's name. Each run has a copy of it, because several clusters can share a home. */
const CLUSTER_FILE = '/etc/muster-cluster'
const PAUSE_SECONDS = 45
/** Age at which a run without a job counts as an abandoned submission. */
const ABANDONED_MINUTES = 60

/** Commands that set `jobs` to the IDs in the queue, each between commas. */
const LIST_JOBS = {
  slurm: `# A new head has no accounts for former users, and Slurm cannot filter by those.
if id -un >/dev/null 2>&1; then filter=--me; else filter=--all; fi
jobs=$(squeue --noheader --all $filter --format=,%F,)`,
  htcondor: `# Between two tasks, only the factory of a sweep may be in the queue.
jobs=$(condor_q -allusers -factory -format ,%d, ClusterId && condor_q -allusers -format ,%d, ClusterId)`,
}

const deleteSecrets = (batch: keyof typeof LIST_JOBS) => `if [ $# = 0 ]; then
  for home in ${HOME}/*; do
    # Root may be unable to look into a home on NFS.
    [ -d "$home/muster-runs" ] || [ ! -x "$home" ] || continue
    owner=$(stat -Lc %u:%g "$home" 2>/dev/null) || continue
    # As the user, so that no link can redirect it to another user's files. The user could stop it, hence the timeout.
    [ "\${owner%:*}" = 0 ] ||
      timeout --signal=KILL 30 setpriv --reuid="\${owner%:*}" --regid="\${owner#*:}" --clear-groups sh "$0" "$home"
  done
  exit 0
fi

# The runs are listed before the jobs, or one that is submitted in between would seem to have ended.
home=$1
shift
for secrets in "$home"/muster-runs/*/${JOB_SECRETS}; do
  [ -e "$secrets" ] || continue
  cluster=\${secrets%/*}/cluster
  [ ! -s "$cluster" ] || [ "$(head -c 100 "$cluster")" = "$(cat ${CLUSTER_FILE})" ] || continue
  job=
  [ ! -f "\${secrets%/*}/job" ] || job=$(head -c 20 "\${secrets%/*}/job") || continue
  [ -n "$job" ] || [ -n "$(find "$secrets" -maxdepth 0 -mmin +${ABANDONED_MINUTES})" ] || continue
  set -- "$@" "\${job:-none}" "$secrets"
done
[ $# -gt 0 ] || exit 0
${LIST_JOBS[batch]} || exit
while [ $# -gt 0 ]; do
  case $jobs in *",$1,"*) ;; *) rm -rf "$2" ;; esac
  shift 2
done`

/** Plans the deletion of the secrets that jobs of `muster run` have left behind, as when the head was replaced. */
export function planSecretCleanup(batch: keyof typeof LIST_JOBS, cluster = 'muster'): readonly Resource[] {
  return [
    textFile(CLUSTER_FILE, [cluster]),
    scriptFile(SCRIPT, deleteSecrets(batch)),
    ...planTimer('muster-job-secrets', PAUSE_SECONDS, [`ExecStart=/usr/bin/env sh ${SCRIPT}`]),
  ]
}
