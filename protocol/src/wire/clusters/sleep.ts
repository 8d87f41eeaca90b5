import { type Static, Type } from 'typebox'
import { MAX_REASON_LENGTH } from '../common.ts'

/* What a cloud agent requests from a fixed machine before it stops it, and after it has started it. */

/**
 * Why a machine is not idle.
 * - `work`: logins, users' processes or jobs. The idle time starts again
 * - `brief`: maintenance, or a process that has only just started
 * - `scheduled`: nothing runs now, but something is due later
 */
export const MachineUse = Type.Object({
  kind: Type.Enum(['work', 'brief', 'scheduled']),
  /** A lower-case clause. It names no job and no command. */
  reason: Type.String({ maxLength: MAX_REASON_LENGTH }),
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
