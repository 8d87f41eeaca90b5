import { digestText } from '../../context/digest.ts'
import type { ServiceResource } from '../../resources/resource.ts'
import { DETECTED_CONFIG, MAX_WORKERS, SLURM_CONFIG, SPOOL_FOLDER, SRUN_PORTS } from './layout.ts'
import { setsAny, withOwnLines } from './own-lines.ts'

/** Highest index of an array task. */
const MAX_ARRAY_INDEX = 100_000
/** `MaxJobCount`. Every task counts, also for five minutes after it has ended, and one full array must not block others. */
const MAX_JOBS = 250_000
/** By default, Slurm collects batch jobs for 3 s before it tries to start them. */
const START_AT_ONCE = 'batch_sched_delay=0'
/**
 * Time after which an unresponsive worker's jobs are requeued. It exceeds the boot timeout of a new machine (15
 * minutes), so that jobs survive a replacement of the head.
 */
const WORKER_TIMEOUT_SECONDS = 1200
/**
 * Interval of Slurm's full scheduling pass, which gives a new worker its first job. The default is 60 s, or 30 s for
 * backfill. A busy queue gets a pass after every submission and completion anyway.
 */
const SCHEDULER_INTERVAL_SECONDS = 1
/**
 * Requeues a job whose launch a worker could not confirm because the head just went down. By default, Slurm would hold
 * the job until someone releases it.
 */
const QUEUE_AFTER_FAILED_LAUNCH = 'nohold_on_prolog_fail'
/**
 * Time after which an allocation ends if its `srun` or `salloc` no longer responds, because it was lost with the head.
 * By default, it would occupy its workers forever. Batch jobs are not affected.
 */
const INACTIVE_LIMIT_SECONDS = 300

/** Interval of backfill, which starts the jobs for one type of worker while others wait for another. The default is 30 s. */
const BACKFILL_INTERVAL_SECONDS = 10
/** Time that a worker gets for `scontrol reboot`. */
const REBOOT_TIMEOUT_SECONDS = 900

/** What differs between the `slurm.conf` of head and workers. */
export interface ConfigParts {
  /** The head. Workers do not use its name. */
  readonly name: string
  readonly address: string
  /** The lines that only this role needs. */
  readonly roleLines: readonly string[]
  readonly ownLines: readonly string[]
}

/** Returns the lines of `slurm.conf` for Slurm 22.05 and newer. */
export function slurmConfig({ name, address, roleLines, ownLines }: ConfigParts): readonly string[] {
  // These apply only to the partitions that follow them.
  const isPartitionDefault = (line: string) => setsAny([line], 'PartitionName=DEFAULT')
  const lines = [
    'ClusterName=muster',
    `SlurmctldHost=${name}(${address})`,
    'SlurmUser=slurm',
    'AuthType=auth/munge',
    'CredType=cred/munge',
    `SlurmdSpoolDir=${SPOOL_FOLDER}`,
    `SrunPortRange=${SRUN_PORTS.port}-${SRUN_PORTS.lastPort}`,
    '# Workers are dynamic nodes.',
    `MaxNodeCount=${MAX_WORKERS}`,
    ...ownLines.filter(isPartitionDefault),
    'PartitionName=main Nodes=ALL Default=YES State=UP',
    'RebootProgram=/sbin/reboot',
    `ResumeTimeout=${REBOOT_TIMEOUT_SECONDS}`,
    'ReturnToService=2',
    `SlurmdTimeout=${WORKER_TIMEOUT_SECONDS}`,
    '# A job cannot end while the server of its home is away. Slurm would drain the worker after a minute.',
    `UnkillableStepTimeout=${WORKER_TIMEOUT_SECONDS}`,
    `InactiveLimit=${INACTIVE_LIMIT_SECONDS}`,
    '# Workers in different clouds may not reach each other, so the head contacts each one directly.',
    'TreeWidth=65533',
    'DebugFlags=NO_CONF_HASH',
    `SchedulerParameters=sched_interval=${SCHEDULER_INTERVAL_SECONDS},bf_interval=${BACKFILL_INTERVAL_SECONDS},${START_AT_ONCE},${QUEUE_AFTER_FAILED_LAUNCH}`,
    `MaxArraySize=${MAX_ARRAY_INDEX + 1}`,
    `MaxJobCount=${MAX_JOBS}`,
    'SelectType=select/cons_tres',
    'SelectTypeParameters=CR_CPU_Memory',
    'GresTypes=gpu,shard',
    '# Every worker of a job sets up its private /tmp when the job starts.',
    'PrologFlags=Contain',
    'JobAcctGatherType=jobacct_gather/linux',
    '# The limits of a login shell on the head do not suit a job, and MPI needs to lock memory.',
    'PropagateResourceLimitsExcept=MEMLOCK',
    ...roleLines,
    `Include ${DETECTED_CONFIG}`,
  ]
  const body = withOwnLines(
    lines,
    ownLines.filter((line) => !isPartitionDefault(line)),
  )
  return [
    '# Managed by Muster, which replaces this file. Put your changes in the parameter "settings" instead.',
    `# Checksum: ${checksumOf(body)}`,
    ...body,
  ]
}

/** Whether a `slurm.conf` is from `slurmConfig`, and its settings have been changed since. */
export function isEditedConfig(text: string): boolean {
  const recorded = /^# Checksum: (\w+)$/m.exec(text)?.[1]
  return recorded !== undefined && recorded !== checksumOf(text.split('\n'))
}

function checksumOf(lines: readonly string[]): string {
  return digestText(lines.filter((line) => /^\s*[^#\s]/.test(line)).join('\n')).slice(0, 12)
}

/** Keeps a daemon from being restarted with a mistyped setting. Every Slurm command parses the file before it runs. */
export const VALIDATE_CONFIG: NonNullable<ServiceResource['validate']> = {
  argv: [
    'sh',
    '-c',
    `command -v scontrol >/dev/null || exit 0; copy=$(mktemp) || exit; trap 'rm -f "$copy"' EXIT
grep -vxF 'Include ${DETECTED_CONFIG}' ${SLURM_CONFIG} >"$copy"; SLURM_CONF=$copy scontrol show hostnames node`,
  ],
  hint: 'Correct "settings" in the [slurm] section. See "man slurm.conf" for the names and values.',
}
