import { type Static, Type } from 'typebox'
import { Keyring, PartyKeys } from '../accounts/keyring.ts'
import { MachineId } from './machines.ts'

/**
 * Messages between claimant and machine inside the sealed channel: `introduce`, followed by `introduced` or `closed`.
 * All later communication uses orders; see `order-messages.ts`.
 */

/**
 * From the claimant: the clients that may send orders from now on. The machine trusts it because the PIN was proved.
 */
export const Introduce = Type.Object({ type: Type.Literal('introduce'), keyring: Keyring })

/** From the machine: confirms that it has stored the keyring, and provides its own keys. */
export const Introduced = Type.Object({
  type: Type.Literal('introduced'),
  machineId: MachineId,
  keys: PartyKeys,
})

/** From the machine: it has an owner now, but failed to store this client. */
export const Closed = Type.Object({
  type: Type.Literal('closed'),
  /** The agent's error code. */
  code: Type.String(),
  /** One user-facing sentence without a final period. */
  message: Type.String(),
})

export const ClaimantMessage = Introduce
export type ClaimantMessage = Static<typeof ClaimantMessage>
export const MachineMessage = Type.Union([Introduced, Closed])
export type MachineMessage = Static<typeof MachineMessage>
