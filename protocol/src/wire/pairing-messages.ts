import { type Static, Type } from 'typebox'
import { Keyring, PartyKeys } from './keyring.ts'
import { MachineId } from './machines.ts'

/**
 * Messages of claimant and machine inside the sealed channel, which only they can read: `introduce`, and
 * `introduced` or `closed`. Everything else goes by orders, see `order-messages.ts`.
 */

/**
 * Claimant: who may give orders to this machine from now on. It is believed because the PIN was proved.
 */
export const Introduce = Type.Object({ type: Type.Literal('introduce'), keyring: Keyring })

/** Machine: it has written that down, and these are its own keys. */
export const Introduced = Type.Object({
  type: Type.Literal('introduced'),
  machineId: MachineId,
  keys: PartyKeys,
})

/** Machine: it has an owner now, but could not remember this client. */
export const Closed = Type.Object({
  type: Type.Literal('closed'),
  /** Of the agent's error. */
  code: Type.String(),
  /** For people, one sentence without its stop. */
  message: Type.String(),
})

export const ClaimantMessage = Introduce
export type ClaimantMessage = Static<typeof ClaimantMessage>
export const MachineMessage = Type.Union([Introduced, Closed])
export type MachineMessage = Static<typeof MachineMessage>
