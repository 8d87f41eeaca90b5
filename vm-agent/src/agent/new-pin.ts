import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import { requireNotLent } from '../host/loan-record.ts'
import { AgentError } from '../machine/agent-error.ts'
import { dropPairingRecord, loadPairingRecord } from '../machine/pairing-record.ts'
import type { MachinePairing } from '../pairing/machine-pairing.ts'
import type { ClientPin } from './client-pin.ts'

/** A request by root for a new PIN. */
export interface NewPin {
  /** `owner`: whoever enters the PIN becomes the owner. `client`: the current owner adds a trusted client. */
  readonly purpose: 'owner' | 'client'
  /** Whether root confirmed that the current pairing may be removed. */
  readonly isConfirmed: boolean
}

/**
 * Shows a new PIN at the request of root. For a new owner, the current pairing is deleted from disk first.
 * @returns the login of the current or previous owner; undefined if there is none
 * @throws {AgentError} already-paired, not-paired, state-unusable; pin-pausing - after wrong guesses
 */
export async function showNewPin(
  { stateDir, pairing, clientPin }: { stateDir: string; pairing: MachinePairing; clientPin: ClientPin },
  { purpose, isConfirmed }: NewPin,
): Promise<string | undefined> {
  if (purpose === 'client') {
    const owner = pairing.machine()?.owner.login
    if (owner === undefined) throw notPaired()
    clientPin.show()
    return owner
  }
  const { body } = pairing.source.view()
  if (body.kind === 'pausing') throw pausing(body.resumeInMs)
  const owner = await endPairing(stateDir, isConfirmed)
  pairing.renew()
  return owner
}

/**
 * Deletes the machine's pairing from disk.
 * @returns the login of the previous owner; undefined if there was none
 * @throws {AgentError} already-paired - paired and not confirmed; state-unusable; {HostError} lent
 */
export async function endPairing(stateDir: string, isConfirmed: boolean): Promise<string | undefined> {
  await requireNotLent(stateDir)
  const owner = await ownerOf(stateDir)
  if (owner !== undefined && !isConfirmed) {
    throw new AgentError('already-paired', `This machine belongs to ${owner}`, {
      hint: 'To unpair it and show a new PIN, run "muster-agent pair --yes". Its configuration is not affected.',
    })
  }
  await dropPairingRecord(stateDir)
  return owner
}

function pausing(resumeInMs: number): AgentError {
  const seconds = Math.ceil(resumeInMs / 1000)
  return new AgentError('pin-pausing', `Too many wrong PIN attempts: pairing is blocked for another ${seconds} s`, {
    hint: 'A new PIN then appears automatically.',
  })
}

/** The error for a command that requires a paired machine. */
export function notPaired(): AgentError {
  return new AgentError('not-paired', 'This machine has no owner yet', {
    hint: 'Its console already shows a PIN. Whoever enters it becomes the owner.',
  })
}

/** A damaged record still counts as a pairing, so removing it also needs confirmation. */
async function ownerOf(stateDir: string): Promise<string | undefined> {
  try {
    return (await loadPairingRecord(stateDir))?.owner.login
  } catch (error) {
    if (error instanceof StoredDataError && error.code === 'state-damaged')
      return 'an unknown owner (the pairing record is damaged)'
    throw error
  }
}
