import type { PinRequest } from '@muster/protocol/wire/machines.ts'
import { ApiError } from '../http/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredMachine, StoredPinRequest } from '../store/machines.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic } from '../topics.ts'
import { wireTime } from '../wire-time.ts'

/** A machine that does not fetch the request by then is off, and the person at the page has gone. */
const WAITING_MS = 2 * 60_000

/**
 * Asks a machine for a PIN; the machine decides whether it shows one. Until it has answered, the same request is given
 * again.
 *
 * @throws {ApiError} agent-outdated, slow-down
 */
export async function requestPin(parts: Parts, tx: Transaction, machine: StoredMachine): Promise<PinRequest> {
  if (machine.status.pinRequests === undefined) throw new ApiError('agent-outdated')
  const now = parts.clock.now()
  const open = openPinRequest(machine, machine.status, now)
  if (open !== undefined) return { id: open.id, expiresAt: wireTime(open.expiresAt) }
  const bucket = { name: `pin-request:${machine.id}`, limit: parts.limits.pinRequestsPerMachine }
  await parts.rateLimits.check(tx, [bucket])
  await parts.rateLimits.count(tx, [bucket])
  const pinRequest = { id: parts.ids('req'), expiresAt: now + WAITING_MS }
  await tx.machines.update({ ...machine, pinRequest })
  tx.notify(machineTopic(machine.id))
  await tx.events.append({
    accountId: machine.ownerId,
    at: now,
    type: 'machine-pin-requested',
    subject: machine.id,
    actor: machine.ownerId,
    data: { name: machine.name },
  })
  return { id: pinRequest.id, expiresAt: wireTime(pinRequest.expiresAt) }
}

/** The request for a PIN that the machine has not answered. @param status - as it says now; @param now - epoch ms */
export function openPinRequest(
  { pinRequest }: StoredMachine,
  { pinRequests }: StoredMachine['status'],
  now: number,
): StoredPinRequest | undefined {
  if (pinRequest === null || pinRequests === undefined) return undefined
  return pinRequest.expiresAt > now && pinRequests.last?.id !== pinRequest.id ? pinRequest : undefined
}
