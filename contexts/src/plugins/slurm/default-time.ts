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

function isGroup(users: readonly UserAccount[]): boolean {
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
