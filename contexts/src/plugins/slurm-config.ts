import type { InstanceFacts } from '../resources/facts.ts'

/** Where the head keeps its queue. */
export const STATE_FOLDER = '/var/lib/slurm/slurmctld'

/** More than any cluster has; the head has room for them, which costs it next to nothing. */
const MAX_WORKERS = 10_000
/**
 * For a job that says nothing: without it, each would get the whole memory of a worker. So little that processors decide,
 * also on the smallest workers; nobody ends a job that takes more.
 */
const MEMORY_PER_CPU_MIB = 100
/**
 * How long workers are waited for, in seconds: longer than a new machine may need until it is there (15 minutes), so that
 * jobs outlive the move of their head to another one. The jobs of a worker that dies are started again after this time.
 */
const WORKER_TIMEOUT_SECONDS = 1200
/**
 * Slurm gives a worker that has just come its first job when it looks at the whole queue, which it does every minute, or every
 * 30 seconds for jobs that others let pass. Each such look ends after 2 seconds, however long the queue is.
 */
const LOOK_AT_QUEUE_SECONDS = 5
/**
 * A worker that cannot confirm the launch of a job, as its head has just gone, hands the job back. Slurm would hold it then
 * until somebody releases it; so it is queued again.
 */
const QUEUE_AFTER_FAILED_LAUNCH = 'nohold_on_prolog_fail'
/** Part of the memory of a worker that jobs get; the rest is for the system. */
const MEMORY_FOR_JOBS = 0.9

/**
 * The text of `slurm.conf` for Slurm 22.05 and newer; head and workers have the same but for the name of the head, for
 * which workers have no use.
 */
export function slurmConfig({ name, address }: { readonly name: string; readonly address: string }): string {
  const lines = [
    'ClusterName=muster',
    `SlurmctldHost=${name}(${address})`,
    'SlurmUser=slurm',
    `StateSaveLocation=${STATE_FOLDER}`,
    'SlurmdSpoolDir=/var/lib/slurm/slurmd',
    '# Workers come and go by themselves.',
    `MaxNodeCount=${MAX_WORKERS}`,
    'PartitionName=main Nodes=ALL Default=YES MaxTime=INFINITE State=UP',
    'ReturnToService=2',
    `SlurmdTimeout=${WORKER_TIMEOUT_SECONDS}`,
    '# Workers of different clouds may not reach each other: the head talks to each of them.',
    'TreeWidth=65533',
    'DebugFlags=NO_CONF_HASH',
    `SchedulerParameters=sched_interval=${LOOK_AT_QUEUE_SECONDS},${QUEUE_AFTER_FAILED_LAUNCH}`,
    'SelectType=select/cons_tres',
    'SelectTypeParameters=CR_CPU_Memory',
    `DefMemPerCPU=${MEMORY_PER_CPU_MIB}`,
    '# Works in containers, too.',
    'ProctrackType=proctrack/linuxproc',
  ]
  return `${lines.join('\n')}\n`
}

/** Options of `slurmd` for a node that nobody has listed. In a container it would count what the host has. */
export function workerOptions({ cpus, memoryMiB }: InstanceFacts, features: readonly string[]): string {
  const node = [
    `CPUs=${cpus}`,
    `RealMemory=${Math.floor(memoryMiB * MEMORY_FOR_JOBS)}`,
    ...(features.length === 0 ? [] : [`Feature=${features.join(',')}`]),
  ]
  return `-Z --conf '${node.join(' ')}'`
}
