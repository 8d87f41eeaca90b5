import type { PinRequest } from '@muster/protocol/wire/machines/machines.ts'
import type { Parts } from '../parts.ts'
import type { StoredMachine, StoredPinRequest } from '../store/machines/machines.ts'
import type { Transaction } from '../store/store.ts'
import { machineTopic } from '../topics.ts'
import { wireTime } from '../wire-time.ts'

/** How long a PIN request stays valid. By then the machine is offline or the user has left. */
const WAITING_MS = 2 * 60_000

/**
 * Requests that a machine show a PIN; the machine can refuse. While a request is pending, the same one is returned.
 *
 * @throws {ApiError} slow-down
 */
export async function requestPin(parts: Parts, tx: Transaction, machine: StoredMachine): Promise<PinRequest> {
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

/** Returns the machine's pending PIN request, if any. @param status - its current status @param now - epoch ms */
export function openPinRequest(
  { pinRequest }: StoredMachine,
  { pinRequests }: StoredMachine['status'],
  now: number,
): StoredPinRequest | undefined {
  if (pinRequest === null || pinRequests === undefined) return undefined
  return pinRequest.expiresAt > now && pinRequests.last?.id !== pinRequest.id ? pinRequest : undefined
}
