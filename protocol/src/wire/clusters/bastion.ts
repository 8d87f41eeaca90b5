import { type Static, Type } from 'typebox'
import { Port } from './network.ts'
import { Ipv4Address } from './network-report.ts'

/** The account on a gateway through which all users reach their heads. */
export const BASTION_USER = 'muster-ssh'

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
