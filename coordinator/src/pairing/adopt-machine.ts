import type { MachineFacts } from '@muster/protocol/wire/machines/pairings.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { accessOf } from '../access.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredPairing } from '../store/machines/pairings.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken, issueToken } from '../token.ts'

/** A paired machine and its new token. */
export interface AdoptedMachine {
  readonly machineId: string
  readonly machineToken: string
}

/**
 * Registers a paired machine to its owner. A machine that the same owner paired before is recognized by its key and
 * keeps its id and name; its old token is revoked.
 *
 * @throws {ApiError} too-many; claim-ended - the machine was forgotten after the pairing completed
 */
export async function adoptMachine(
  parts: Parts,
  tx: Repositories,
  pairing: StoredPairing,
  ownerId: string,
): Promise<AdoptedMachine> {
  const now = parts.clock.now()
  const machineToken = issueToken('msm', parts.random)
  const tokenHash = hashToken(machineToken)
  const known =
    pairing.machineId === null
      ? await tx.machines.byPublicKey(ownerId, pairing.agentPublicKey)
      : await tx.machines.find(accessOf(ownerId), pairing.machineId)
  if (known === undefined && pairing.machineId !== null) throw new ApiError('claim-ended')
  if (known !== undefined) {
    const isRepeated = pairing.machineId !== null
    const status = firstStatus(pairing.facts)
    const renewed = { pairedAt: now, lastSeenAt: now, status, pinRequest: null, runs: null }
    const fresh = isRepeated ? {} : renewed
    await tx.machines.update({ ...known, ...fresh, tokenHash })
    return { machineId: known.id, machineToken }
  }
  if ((await tx.machines.count(ownerId)) >= parts.limits.machinesPerAccount) throw new ApiError('too-many')
  const machineId = parts.ids('mch')
  await tx.machines.insert({
    id: machineId,
    ownerId,
    name: nameFrom(pairing.facts.hostname),
    publicKey: pairing.agentPublicKey,
    tokenHash,
    revision: 1,
    pairedAt: now,
    lastSeenAt: now,
    status: firstStatus(pairing.facts),
    keys: null,
    pinRequest: null,
    runs: null,
  })
  return { machineId, machineToken }
}

function firstStatus({ hostname, addresses, agentVersion, isComputer }: MachineFacts) {
  return { state: 'paired' as const, hostname, addresses, agentVersion, ...withoutUndefined({ isComputer }) }
}

/** Derives a display name from the hostname. */
function nameFrom(hostname: string): string {
  const name = Array.from(hostname, (letter) => (/[\p{Cc}@/]/u.test(letter) ? '-' : letter)).join('')
  return name.trim().slice(0, 100) || 'machine'
}
