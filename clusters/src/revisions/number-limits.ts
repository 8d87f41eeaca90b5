import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import { DAY_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import { MAX_REVISION } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import type { SignedDeployment } from './verify-revision.ts'

/*
 * Revisions and serials only go up, so a stolen client that signed the last one would lock the owner out for good. Their
 * limits therefore rise with the clock. Agents, clients and the coordinator all refuse numbers above them.
 */

/** The limit on revisions until `RISE_FROM`. After that it rises by one per `RISE_MS`, which lasts for 70 years. */
const FIRST_LIMIT = 100_000
const RISE_FROM = Date.parse('2026-01-01T00:00:00Z')
const RISE_MS = 20 * MINUTE_MS

/** The top revisions, which only the owner's clients may sign, so that she can always remove a co-administrator. */
const OWNER_REVISIONS = 1000

/** How far a serial may be ahead of the clock. */
const MAX_SERIAL_AHEAD_MS = 100 * 365 * DAY_MS

/** The highest revision that is valid at a time, given in epoch milliseconds. */
export function highestRevisionAt(now: number): number {
  return Math.min(FIRST_LIMIT + Math.floor(Math.max(0, now - RISE_FROM) / RISE_MS), MAX_REVISION)
}

/** The highest serial that is valid at a time, given in epoch milliseconds. */
export function highestSerialAt(now: number): number {
  return Math.floor((now + MAX_SERIAL_AHEAD_MS) / 1000)
}

/**
 * Checks every signed number that the next change has to exceed.
 *
 * @param now - epoch milliseconds, by the verifier's clock
 * @throws {OrderError} protocol
 */
export function requireNumbersInRange(
  { serial, authority }: SignedDefinition,
  deployment: SignedDeployment | undefined,
  now: number,
): void {
  if (serial > highestSerialAt(now)) throw new OrderError('protocol', 'The definition’s serial is too high')
  if ((authority.access?.version ?? 0) > serial) {
    throw new OrderError('protocol', 'The version of its list of co-administrators is too high')
  }
  if (deployment === undefined) return
  const { revision, state, by } = deployment
  const limit = highestRevisionAt(now) - (knowsClient(authority.keyring, by) ? 0 : OWNER_REVISIONS)
  if (revision > limit) {
    const rule = `The limit is ${limit}, and rises by one every ${RISE_MS / MINUTE_MS} minutes`
    throw new OrderError('protocol', `The revision is too high. ${rule}`)
  }
  // The next revision continues above the last move of a singleton.
  if (state.machines.some(({ leftIn = 0 }) => leftIn > revision)) {
    throw new OrderError('protocol', 'It records a move in a later revision')
  }
}
