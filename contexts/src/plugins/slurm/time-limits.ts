import type { UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import type { Resource } from '../../resources/resource.ts'
import { ORIGIN, SCRIPT_FOLDER, textFile } from './layout.ts'

/** It is not part of `slurm.conf` itself, so that adding a user does not restart slurmctld. */
export const GROUP_DEFAULTS = `${SCRIPT_FOLDER}/group.conf`
/** The time limit of jobs that set none, once there is a user who is no admin: one day. */
const DEFAULT_TIME = 'DefaultTime=1-0'

/** Slurm ignores it for a partition whose `MaxTime` is shorter. */
const UPDATE_PARTITIONS = `scontrol --all --oneliner show partitions | grep ' DefaultTime=NONE ' | while read -r partition _; do
  scontrol update "$partition" ${DEFAULT_TIME} || true
done`

/**
 * The part of `job_submit.lua` that names the limit of a job without `--time`: its partition's `DefaultTime`, or else its
 * `MaxTime`. Of several partitions, it names the shortest.
 */
export const REPORT_DEFAULT_TIME = `local function report_default_time(job, partitions)
  if job.time_limit ~= slurm.NO_VAL then return end
  local named, minutes = set_of(job.partition or ""), slurm.NO_VAL
  for name, partition in pairs(partitions) do
    if named[name] or (job.partition == nil and partition.flag_default ~= 0) then
      minutes = math.min(minutes, partition.default_time, partition.max_time)
    end
  end
  if minutes >= slurm.NO_VAL then return end
  local limit = minutes % 60 == 0 and string.format("%d h", math.floor(minutes / 60)) or string.format("%d min", minutes)
  slurm.log_user("This job gets the default time limit of %s. If it needs longer, use --time.", limit)
end`

/** Whether jobs get the default time limit of one day. */
export function isGroup(users: readonly UserAccount[]): boolean {
  return users.some(({ admin }) => !admin)
}

/** Plans `GROUP_DEFAULTS`. */
export function groupDefaultsFile(users: readonly UserAccount[]): Resource {
  return textFile(GROUP_DEFAULTS, isGroup(users) ? [`PartitionName=DEFAULT ${DEFAULT_TIME}`] : [])
}

/** Plans the same default for the slurmctld that is running. */
export function planDefaultTime(users: readonly UserAccount[]): readonly Resource[] {
  if (!isGroup(users)) return []
  return [
    {
      kind: 'command',
      name: 'slurm-default-time',
      argv: ['/bin/sh', '-c', UPDATE_PARTITIONS],
      completion: { creates: GROUP_DEFAULTS },
      rerunOn: [GROUP_DEFAULTS],
      timeoutSeconds: 90,
      onFailure: 'continue',
      origin: ORIGIN,
    },
  ]
}
