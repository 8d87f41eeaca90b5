import { afterState, stateFolderOf } from '../../resources/cluster-setup.ts'
import type { InstanceFacts } from '../../resources/facts.ts'
import type { Resource } from '../../resources/resource.ts'
import { planLoginLimits } from '../login-limits.ts'
import { withSoftware } from '../software.ts'
import { accountingLines, hasOwnDatabase, planAccounting } from './accounting.ts'
import { slurmConfig, VALIDATE_CONFIG } from './config.ts'
import { FAIR_SHARE_LINES, planFairShare, REGISTER_BEFORE_START } from './fair-share.ts'
import { planSecretCleanup } from './job-secrets.ts'
import { JOB_SUBMIT_SCRIPT, jobSubmitScript } from './job-submit.ts'
import {
  DEFAULTS_SCRIPT,
  DETECTED_CONFIG,
  dropInOf,
  KEEP_RUNNING,
  ORIGIN,
  ownedBy,
  PREPARE_SCRIPT,
  releaseOf,
  SCRIPT_FOLDER,
  SLURM_CONFIG,
  STATE_FOLDER,
  scriptFile,
  textFile,
} from './layout.ts'
import { DETECT_PMIX } from './mpi.ts'
import { MUNGE_KEY } from './munge.ts'
import { DECLARE_GPUS, detectOnDemand, IS_ON_DEMAND_ENABLED, isControllerParameters } from './on-demand.ts'
import { dropReplaced, setsAny } from './own-lines.ts'
import type { SlurmSettings } from './settings.ts'
import { liftSavedDefaultTime } from './time-limits.ts'
import { limitedUsersFile } from './user-limits.ts'

/** Default memory per CPU until the agent has seen a worker or its flavor, and on a head outside a cluster. */
const FALLBACK_MEMORY_PER_CPU_MIB = 500
/** Makes slurmctld start with the partitions as `scontrol` has left them. */
const KEEP_PARTITIONS = 'ReconfigFlags=KeepPartInfo'
/** Overrides slurmctld's options for one start. systemd reads it again after `ExecStartPre`. */
const START_OPTIONS = '/run/muster-slurmctld.env'
const LIST_PARTITIONS = `grep -iE '^(PartitionName|NodeSet)=' ${SLURM_CONFIG}`
/** Runs once slurmctld has started. */
const AFTER_START_SCRIPT = `${SCRIPT_FOLDER}/after-start`
/** Holds Slurm's subfolders on a head without a volume. */
const LOCAL_FOLDER = STATE_FOLDER.slice(0, STATE_FOLDER.lastIndexOf('/'))

/** Plans slurmctld and its accounting. Their state is on the machine's volume, if it has one. */
export function planHead({ head, ownLines }: SlurmSettings, facts: InstanceFacts): readonly Resource[] {
  // slurmctld only starts if this matches the machine's host name exactly.
  const [name = ''] = facts.hostname.split('.')
  const address = head ?? facts.cluster?.network?.address ?? facts.address ?? name
  const onVolume = stateFolderOf(facts.cluster)
  const folder = onVolume === undefined ? LOCAL_FOLDER : `${onVolume}/slurm`
  const state = `${folder}/slurmctld`
  const sharers = hasOwnDatabase(ownLines) ? facts.cluster?.users : undefined
  const roleLines = [
    `StateSaveLocation=${state}`,
    ...accountingLines('localhost'),
    ...(sharers === undefined ? [] : FAIR_SHARE_LINES),
    'JobSubmitPlugins=lua',
    'ScronParameters=enable',
    '# Jobs get their groups from slurmctld, which would cache them for 10 minutes.',
    'GroupUpdateTime=1',
    'GroupUpdateForce=0',
  ]
  const users = facts.cluster?.users
  // The script does not know the workers or the defaults of the owner's partitions.
  const setsMemory = !ownLines.some((line) => /DefMemPer|^PartitionName=(main\s|.*Default=YES)/i.test(line))
  const dropIn = [
    '[Unit]',
    ...(hasOwnDatabase(ownLines) ? ['Wants=slurmdbd.service', 'After=slurmdbd.service'] : []),
    'StartLimitIntervalSec=0',
    '[Service]',
    `EnvironmentFile=-${START_OPTIONS}`,
    `ExecStartPre=+/bin/sh ${PREPARE_SCRIPT}`,
    `ExecStartPost=-+/bin/sh ${AFTER_START_SCRIPT}`,
    `ExecStopPost=+/bin/rm -f ${START_OPTIONS}`,
    ...KEEP_RUNNING,
  ]
  const files = [
    textFile(SLURM_CONFIG, slurmConfig({ name, address, roleLines, ownLines: inConfig(ownLines) })),
    scriptFile(
      PREPARE_SCRIPT,
      prepareScript(state, ownLines),
      ...(sharers === undefined ? [] : [REGISTER_BEFORE_START]),
    ),
    scriptFile(
      AFTER_START_SCRIPT,
      finishPartitionsScript(state),
      liftSavedDefaultTime(state),
      forgetWorkersScript(state),
    ),
    textFile(dropInOf('slurmctld'), dropIn),
    ...(setsAny(ownLines, 'JobSubmitPlugins')
      ? []
      : [textFile(JOB_SUBMIT_SCRIPT, [jobSubmitScript(state, setsMemory)])]),
  ]
  const local: Resource = { kind: 'directory', path: state, mode: 0o700, owner: ownedBy('slurm'), origin: ORIGIN }
  return [
    ...(onVolume === undefined ? [local] : []),
    ...(users === undefined ? [] : [limitedUsersFile(users)]),
    ...files,
    scriptFile(DEFAULTS_SCRIPT, defaultsScript(state, ownLines)),
    ...planSecretCleanup('slurm', facts.cluster?.cluster),
    ...(hasOwnDatabase(ownLines)
      ? withSoftware('slurm-accounting', facts, ORIGIN, planAccounting(folder, facts.cluster))
      : []),
    ...afterState(
      {
        kind: 'service',
        unit: 'slurmctld',
        restartOn: [...files.map(({ path }) => path), MUNGE_KEY],
        validate: VALIDATE_CONFIG,
        origin: ORIGIN,
      },
      facts.cluster,
    ),
    ...(sharers === undefined ? [] : planFairShare(sharers, `${folder}/database`)),
    ...planLoginLimits(facts),
  ]
}

function inConfig(ownLines: readonly string[]): readonly string[] {
  return ownLines.filter((line) => !isControllerParameters(line))
}

function prepareScript(state: string, ownLines: readonly string[]): string {
  return `set -e
state=${state}
mkdir -p "$state"
chmod 700 "$state"
# The account may have had another ID on the previous machine.
chown -R slurm: "$state"
# Slurm 24.11 ties a queue to one database by an ID in this file. A queue from a backup meets a new database.
# Without the file, however, it takes no job until the database responds.
${hasOwnDatabase(ownLines) ? '! systemctl --quiet is-active slurmdbd || ' : ''}rm -f "$state/clustername"
${DECLARE_GPUS}
{
${DETECT_PMIX}
${detectOnDemand(ownLines)}
# Muster restarts slurmctld, as after sleep. That must not undo what an administrator has done with scontrol.
if [ "$(${LIST_PARTITIONS})" = "$(cat "$state/muster-partitions" 2>/dev/null)" ]; then
  echo ${KEEP_PARTITIONS}
  # Before Slurm 23.11.5, that flag has no effect on a start, and only -R recovers partitions.
  [ "${releaseOf('slurmctld')}" -gt 2311 ] || echo "SLURMCTLD_OPTIONS=$SLURMCTLD_OPTIONS -R" >${START_OPTIONS}
fi
${setsAny(ownLines, 'DefMemPerNode') ? '' : `echo "DefMemPerCPU=$(grep -sxE '[0-9]+' "$state/muster-memory" || echo ${FALLBACK_MEMORY_PER_CPU_MIB})"`}
} | ${dropReplaced(inConfig(ownLines))} >${DETECTED_CONFIG}.new
mv ${DETECTED_CONFIG}.new ${DETECTED_CONFIG}`
}

/** After the start, `scontrol reconfigure` reads the partitions from `slurm.conf` again, as its manual says. */
function finishPartitionsScript(state: string): string {
  return `if timeout 60 sinfo >/dev/null; then
  sed -i '/^${KEEP_PARTITIONS}$/d' ${DETECTED_CONFIG}
  ${LIST_PARTITIONS} >${state}/muster-partitions
fi`
}

/** The digest of the MUNGE key with which slurmctld last started, since this machine has booted. */
const RUNNING_KEY_DIGEST = '/run/muster-slurm-key-digest'

/**
 * A queue that comes from a deleted cluster, on its volume, still lists that cluster's workers as idle. Slurm would send
 * them the first jobs, which fail. Each cluster has a MUNGE key of its own, so the key tells whose queue it is. A key
 * that is rotated while the head runs does not make it another cluster's.
 */
function forgetWorkersScript(state: string): string {
  return `set -e
file=${state}/muster-key-digest
digest=$(sha256sum <${MUNGE_KEY})
previous=$(cat "$file" 2>/dev/null) || true
[ "$previous" != "$digest" ] || { cp "$file" ${RUNNING_KEY_DIGEST}; exit 0; }
if [ -n "$previous" ] && ! cmp -s "$file" ${RUNNING_KEY_DIGEST}; then
  nodes=$(sinfo --noheader --all --Node --format=%N)
  nodes=$(echo "$nodes" | grep -vE '^(placeholder|on-demand)-' | sort -u | paste -sd,)
  if [ -n "$nodes" ]; then
    # This requeues their jobs. A node that still has one stays down until a new worker takes its name.
    scontrol update "NodeName=$nodes" State=DOWN 'Reason=its cluster was deleted'
    [ -n "$(squeue --noheader --all "--nodelist=$nodes" --format=%i)" ] || scontrol delete "NodeName=$nodes"
  fi
fi
echo "$digest" >"$file"
cp "$file" ${RUNNING_KEY_DIGEST}`
}

/** The values are stored with the queue, so that they already apply when the next head starts its pending jobs. */
function defaultsScript(state: string, ownLines: readonly string[]): string {
  const hasOwnMemory =
    setsAny(ownLines, 'DefMemPerCPU', 'DefMemPerNode') ||
    ownLines.some((line) => /^PartitionName=main\s.*DefMemPer/i.test(line))
  const setMemory = `store memory "$1"
    sed -i "s/^DefMemPerCPU=.*/DefMemPerCPU=$1/" ${DETECTED_CONFIG}
    scontrol update PartitionName=main "DefMemPerCPU=$1"`
  return `set -e
store() {
  echo "$2" >"${state}/muster-$1.new"
  chown slurm: "${state}/muster-$1.new"
  mv "${state}/muster-$1.new" "${state}/muster-$1"
}
name=$1
shift
case $name in
  clouds | workers | limits) store $name "$*" ;;
  on-demand)
    # Without Muster's job_submit.lua, srun would fail on such nodes.
    ${setsAny(ownLines, 'JobSubmitPlugins') ? 'false' : IS_ON_DEMAND_ENABLED} || exit 0
    store on-demand "$*"
    state=${state}
    ${DECLARE_GPUS.replaceAll('\n', '\n    ')}
    echo enabled ;;
  memory)
    ${hasOwnMemory ? ':' : setMemory} ;;
esac`
}
