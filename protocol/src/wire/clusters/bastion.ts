import { type Static, Type } from 'typebox'
import { Port } from './network.ts'
import { Ipv4Address } from './network-report.ts'

/** The account on a gateway through which all users reach their heads. */
export const BASTION_USER = 'muster-ssh'

/** If ssh sends this variable to the gateway, the login neither wakes its cluster nor keeps it awake. */
export const NO_WAKE_VARIABLE = 'MUSTER_NO_WAKE'
/** Why the gateway refuses such a login, after the cluster's name. */
export const SLEEP_MESSAGES = { asleep: 'is asleep.', waking: 'is waking up.' } as const
/** If ssh sends this variable, the login is about to submit a job, and a sleeping head wakes up together with a worker. */
export const JOB_VARIABLE = 'MUSTER_JOB_FOLLOWS'
/** What the gateway prints, after the cluster's name, when a login has to wait. */
export const WAKE_NOTICE = 'was asleep and is waking up. This can take a few minutes.'
/** The same, if the cluster was not asleep. */
export const RESTART_NOTICE = 'is not responding, and may be restarting. Waiting for it to come back.'
/** Maximum time that a login waits. It may have to wait for a shelve, and then for the unshelve. */
export const WAKE_TIMEOUT_SECONDS = 1200

/** Whether a line of ssh's errors is one of the gateway's notices that the login waits. */
export function isWaitNotice(line: string): boolean {
  return line.endsWith(WAKE_NOTICE) || line.endsWith(RESTART_NOTICE)
}

/** The public half of a gateway's host key. */
export const BastionHostKey = Type.String({ pattern: '^ssh-ed25519 [A-Za-z0-9+/]{68}$' })

/** How to reach a machine's ssh port through its gateway. The patterns make every field safe for a shell. */
export const BastionRoute = Type.Object({
  address: Ipv4Address,
  port: Port,
  hostKey: BastionHostKey,
  /** The command to give to the gateway: `MACHINE.CLUSTER`. */
  target: Type.String({ pattern: '^[a-z0-9][a-z0-9-]{0,140}\\.[a-z0-9_-]{1,64}$' }),
})
export type BastionRoute = Static<typeof BastionRoute>
