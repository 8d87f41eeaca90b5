/**
 * What it takes for a pending job to start. The autoscaler, sleep, `status` and `run` all act on this.
 * - `worker`: a free or a new worker
 * - `other-jobs`: the end of other jobs. More workers would not help
 * - `time`: nothing but time
 * - `person`: somebody has to change the job or the cluster
 */
export type PendingNeed = 'worker' | 'other-jobs' | 'time' | 'person'

const CAUSES = {
  worker: ['worker', 'waits for a worker'],
  priority: ['worker', 'other jobs are ahead of it'],
  dependency: ['other-jobs', 'waits for another job'],
  'array-limit': ['other-jobs', 'its array is at its limit of running tasks'],
  'at-limit': ['other-jobs', 'its user has reached a limit'],
  'shared-resource': ['other-jobs', 'waits for a license or another shared resource'],
  'named-workers': ['other-jobs', 'waits for particular workers'],
  transition: ['time', 'it is being prepared or requeued'],
  'start-time': ['time', 'waits for its start time'],
  reservation: ['time', 'waits for its reservation'],
  maintenance: ['time', 'it would not end before a maintenance period'],
  'on-hold': ['person', 'held until it is released'],
  'failed-dependency': ['person', 'a job that it depends on has failed'],
  'no-fit': ['person', 'no worker fits it'],
  'time-limit': ['person', 'its time limit is too long'],
  'exceeds-limit': ['person', "its request is outside its user's limits"],
  'partition-closed': ['person', 'its partition is closed'],
  'not-allowed': ['person', 'its user, account or QOS is not allowed there'],
  'no-reservation': ['person', 'its reservation is no longer valid'],
  'empty-reservation': ['person', 'its reservation has no real workers; reserve some that are running'],
  failure: ['person', 'the batch system has failed to start it'],
} as const satisfies Record<string, readonly [PendingNeed, string]>

/** Why a job is pending, in any batch system. These codes travel between programs. */
export type PendingCause = keyof typeof CAUSES

/**
 * Every reason of Slurm 22.05 to 26.05, from `src/common/job_state_reason.c` and its predecessor. A cluster without
 * workers reports `PartitionConfig` for any job, and a requeued job still shows why its last attempt ended.
 */
const SLURM_REASONS: Partial<Record<PendingCause, string>> = {
  worker: `
    None Resources NodeDown ReqNodeNotAvail PartitionConfig PartitionNodeLimit MaxPoweredUpNodes SchedDefer
    Constraints MpiPortsBusy JobLaunchFailure NonZeroExitCode OutOfMemory RaisedSignal TimeLimit InactiveLimit`,
  priority: 'Priority',
  transition: 'Prolog Cleaning FedJobLock BurstBufferStageIn BlockFreeAction',
  dependency: 'Dependency',
  'array-limit': 'JobArrayTaskLimit',
  'shared-resource': 'Licenses BurstBufferResources NvidiaImexChannels PowerNotAvail PowerReserved',
  'start-time': 'BeginTime',
  reservation: 'Reservation',
  'on-hold': 'JobHeldUser JobHeldAdmin JobHoldMaxRequeue',
  'failed-dependency': 'DependencyNeverSatisfied',
  'no-fit': 'BadConstraints',
  'time-limit': 'PartitionTimeLimit DeadLine',
  'partition-closed': 'PartitionDown PartitionInactive',
  'not-allowed': 'InvalidAccount InvalidQOS AccountNotAllowed QOSNotAllowed',
  'no-reservation': 'ReservationDeleted ReservationInvalid',
  failure: 'SystemFailure BurstBufferOperation BlockMaxError FrontEndDown',
  'exceeds-limit': `
    AssocMaxBBMinutesPerJob AssocMaxBBPerJob AssocMaxBBPerNode AssocMaxBillingMinutesPerJob AssocMaxBillingPerJob
    AssocMaxBillingPerNode AssocMaxCpuMinutesPerJobLimit AssocMaxCpuPerJobLimit AssocMaxCpuPerNode
    AssocMaxEnergyMinutesPerJob AssocMaxEnergyPerJob AssocMaxEnergyPerNode AssocMaxGRESMinutesPerJob
    AssocMaxGRESPerJob AssocMaxGRESPerNode AssocMaxLicenseMinutesPerJob AssocMaxLicensePerJob AssocMaxMemMinutesPerJob
    AssocMaxMemPerJob AssocMaxMemPerNode AssocMaxNodeMinutesPerJob AssocMaxNodePerJobLimit
    AssocMaxUnknownMinutesPerJob AssocMaxUnknownPerJob AssocMaxUnknownPerNode AssocMaxWallDurationPerJobLimit
    AssociationTimeLimit MaxMemPerLimit QOSMaxBBPerJob QOSMaxBBPerNode QOSMaxBillingMinutesPerJob QOSMaxBillingPerJob
    QOSMaxBillingPerNode QOSMaxCpuMinutesPerJobLimit QOSMaxCpuPerJobLimit QOSMaxCpuPerNode QOSMaxEnergyMinutesPerJob
    QOSMaxEnergyPerJob QOSMaxEnergyPerNode QOSMaxGRESMinutesPerJob QOSMaxGRESPerJob QOSMaxGRESPerNode
    QOSMaxLicenseMinutesPerJob QOSMaxLicensePerJob QOSMaxMemoryMinutesPerJob QOSMaxMemoryPerJob QOSMaxMemoryPerNode
    QOSMaxNodeMinutesPerJob QOSMaxNodePerJobLimit QOSMaxUnknownMinutesPerJob QOSMaxUnknownPerJob QOSMaxUnknownPerNode
    QOSMaxWallDurationPerJobLimit QOSMinBB QOSMinBilling QOSMinCpuNotSatisfied QOSMinEnergy QOSMinGRES QOSMinLicense
    QOSMinMemory QOSMinNode QOSMinUnknown QOSTimeLimit`,
  'at-limit': `
    AccountingPolicy AssocGrpBB AssocGrpBBMinutes AssocGrpBBRunMinutes AssocGrpBilling AssocGrpBillingMinutes
    AssocGrpBillingRunMinutes AssocGrpCPUMinutesLimit AssocGrpCPURunMinutesLimit AssocGrpCpuLimit AssocGrpEnergy
    AssocGrpEnergyMinutes AssocGrpEnergyRunMinutes AssocGrpGRES AssocGrpGRESMinutes AssocGrpGRESRunMinutes
    AssocGrpJobsLimit AssocGrpLicense AssocGrpLicenseMinutes AssocGrpLicenseRunMinutes AssocGrpMemLimit
    AssocGrpMemMinutes AssocGrpMemRunMinutes AssocGrpNodeLimit AssocGrpNodeMinutes AssocGrpNodeRunMinutes
    AssocGrpSubmitJobsLimit AssocGrpUnknown AssocGrpUnknownMinutes AssocGrpUnknownRunMinutes AssocGrpWallLimit
    AssocMaxJobsLimit AssocMaxSubmitJobLimit AssociationJobLimit AssociationResourceLimit MaxBBPerAccount
    MaxBBRunMinsPerAccount MaxBBRunMinsPerUser MaxBillingPerAccount MaxBillingRunMinsPerAccount
    MaxBillingRunMinsPerUser MaxCpuPerAccount MaxCpuRunMinsPerAccount MaxCpuRunMinsPerUser MaxEnergyPerAccount
    MaxEnergyRunMinsPerAccount MaxEnergyRunMinsPerUser MaxGRESPerAccount MaxGRESRunMinsPerAccount
    MaxGRESRunMinsPerUser MaxJobsPerAccount MaxLicensePerAccount MaxLicenseRunMinsPerAccount MaxLicenseRunMinsPerUser
    MaxMemoryPerAccount MaxMemoryRunMinsPerAccount MaxMemoryRunMinsPerUser MaxNodePerAccount MaxNodeRunMinsPerAccount
    MaxNodeRunMinsPerUser MaxSubmitJobsPerAccount MaxUnknownPerAccount MaxUnknownRunMinsPerAccount
    MaxUnknownRunMinsPerUser QOSGrpBB QOSGrpBBMinutes QOSGrpBBRunMinutes QOSGrpBilling QOSGrpBillingMinutes
    QOSGrpBillingRunMinutes QOSGrpCPUMinutesLimit QOSGrpCPURunMinutesLimit QOSGrpCpuLimit QOSGrpEnergy
    QOSGrpEnergyMinutes QOSGrpEnergyRunMinutes QOSGrpGRES QOSGrpGRESMinutes QOSGrpGRESRunMinutes QOSGrpJobsLimit
    QOSGrpLicense QOSGrpLicenseMinutes QOSGrpLicenseRunMinutes QOSGrpMemLimit QOSGrpMemoryMinutes
    QOSGrpMemoryRunMinutes QOSGrpNodeLimit QOSGrpNodeMinutes QOSGrpNodeRunMinutes QOSGrpSubmitJobsLimit QOSGrpUnknown
    QOSGrpUnknownMinutes QOSGrpUnknownRunMinutes QOSGrpWallLimit QOSJobLimit QOSMaxBBPerUser QOSMaxBillingPerUser
    QOSMaxCpuPerUserLimit QOSMaxEnergyPerUser QOSMaxGRESPerUser QOSMaxJobsPerUserLimit QOSMaxLicensePerUser
    QOSMaxMemoryPerUser QOSMaxNodePerUserLimit QOSMaxSubmitJobPerUserLimit QOSMaxUnknownPerUser QOSResourceLimit
    QOSUsageThreshold`,
}

/** The sentences that slurmctld prints instead of a reason: its assignments to `state_desc`. The first match counts. */
const SLURM_SENTENCES: readonly (readonly [RegExp, PendingCause])[] = [
  [/^ReqNodeNotAvail, Reserved for maintenance/, 'maintenance'],
  [/^(ReqNodeNotAvail,|Nodes required for job are DOWN|RaisedSignal:)/, 'worker'],
  [/requeued held$|^job requeued in (held|special exit) state/, 'on-hold'],
  [/^Reservation \S+ (was deleted|is invalid|which)/, 'no-reservation'],
  [/^(uid \d+ not in group|Job's (account|QOS) not (permitted|known))/, 'not-allowed'],
  [/^Job is at or exceeds /, 'at-limit'],
]

/** HTCondor has no reasons. Muster derives these from a job's `JobStatus` and `LastRejMatchReason`. */
const HTCONDOR_REASONS: Partial<Record<PendingCause, string>> = { 'on-hold': 'JobHeld', worker: 'NoMatch' }

const CAUSE_BY_REASON: ReadonlyMap<string, PendingCause> = new Map(
  [SLURM_REASONS, HTCONDOR_REASONS]
    .flatMap((table) => Object.entries(table) as [PendingCause, string][])
    .flatMap(([cause, reasons]) => Array.from(reasons.matchAll(/\S+/g), ([reason]) => [reason, cause] as const)),
)

/** Parses a pending reason as `squeue` prints it. Undefined if it is not in the tables, so that nothing is known. */
export function parsePendingReason(reason: string): PendingCause | undefined {
  // The tasks of an array share one line, which lists all their reasons. The one that is closest to starting counts.
  const causes = reason.split(/,(?=[A-Z])/).map(parseOneReason)
  return causes.length === 1
    ? causes[0]
    : (Object.keys(CAUSES) as PendingCause[]).find((cause) => causes.includes(cause))
}

function parseOneReason(reason: string): PendingCause | undefined {
  return CAUSE_BY_REASON.get(reason) ?? SLURM_SENTENCES.find(([pattern]) => pattern.test(reason))?.[1]
}

function meaningOf(cause: string | undefined) {
  return cause !== undefined && Object.hasOwn(CAUSES, cause) ? CAUSES[cause as PendingCause] : undefined
}

/** Returns what a job with this cause needs. Undefined for a code that this version does not know. */
export function needOf(cause: string | undefined): PendingNeed | undefined {
  return meaningOf(cause)?.[0]
}

/** Formats a cause for a list of jobs. An unknown code is returned as it is. */
export function formatPendingCause(cause: string): string {
  return meaningOf(cause)?.[1] ?? cause
}
