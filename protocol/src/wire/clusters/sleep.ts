import { type Static, Type } from 'typebox'
import { Timestamp } from '../common.ts'
import { ClusterUser } from './users.ts'

/* What a cloud agent requests from a fixed machine before it stops it, and after it has started it. */

/** Maximum number of users that are named for one reason. */
export const MAX_NAMED_USERS = 10

/** What keeps a cluster awake. The coordinator sees it, so it names no job and no command. */
export const AwakeCause = Type.Object({
  reason: Type.Enum([
    'processes',
    'jobs',
    'delayed-job',
    'queue-down',
    'crontab',
    'lingering',
    'apply',
    'maintenance',
    'backup-due',
    'other-machines',
    'not-ready',
  ]),
  users: Type.Optional(Type.Array(ClusterUser.properties.name, { maxItems: MAX_NAMED_USERS })),
})
export type AwakeCause = Static<typeof AwakeCause>

/** Why a cluster that may sleep does not. `since` is when its head was last started. */
export const Awake = Type.Object({ ...AwakeCause.properties, since: Timestamp })
export type Awake = Static<typeof Awake>

/**
 * Why a machine is not idle.
 * - `work`: logins, users' processes or jobs. The idle time starts again
 * - `brief`: maintenance, or a process that has only just started
 * - `scheduled`: nothing runs now, but something is due later
 */
export const MachineUse = Type.Object({
  kind: Type.Enum(['work', 'brief', 'scheduled']),
  ...AwakeCause.properties,
})
export type MachineUse = Static<typeof MachineUse>

export const SleepRequest = Type.Object({
  /** The batch system whose queue is on this machine, if any. */
  queue: Type.Optional(Type.String({ maxLength: 63 })),
  /** How long the cluster has been idle, if it is due to sleep. The machine then backs up its volumes. */
  idleMs: Type.Optional(Type.Number({ minimum: 0 })),
})
export type SleepRequest = Static<typeof SleepRequest>

export const SleepResponse = Type.Object({
  /** Whether logins, volumes and the queue work. */
  isReady: Type.Boolean(),
  /** Absent if the machine is idle. */
  use: Type.Optional(MachineUse),
})
export type SleepResponse = Static<typeof SleepResponse>
