import { isDeepStrictEqual } from 'node:util'
import { MachineStatus } from '@muster/protocol/wire/machines.ts'
import type { MachineExchange } from '@muster/protocol/wire/orders.ts'
import { Value } from 'typebox/value'
import { ApiError } from '../http/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredMachine } from '../store/machines.ts'
import type { Transaction } from '../store/store.ts'

/** What a machine says of itself when it asks for news. */
type Report = Pick<MachineExchange, 'status' | 'access' | 'owner'>

/** Whether a machine says the same as before. */
export function isUnchanged(machine: StoredMachine, report: Report): boolean {
  return accessIn(machine, report) === machine.accessSeen && isDeepStrictEqual(machine.status, report.status)
}

/** A machine that does not know its present owner yet means the list of the former one. */
function accessIn({ ownerId, accessSeen }: StoredMachine, { owner, access = accessSeen }: Report): number {
  return owner === ownerId ? access : accessSeen
}

/**
 * Takes down what a machine says of itself; an event tells when its status differs from before.
 *
 * @throws {ApiError} not-signed-in — forgotten, or given a new token, meanwhile
 */
export async function recordStatus(
  parts: Parts,
  tx: Transaction,
  { tokenHash }: StoredMachine,
  report: Report,
): Promise<void> {
  const now = parts.clock.now()
  const machine = await tx.machines.byToken(tokenHash)
  if (machine === undefined) throw new ApiError('not-signed-in')
  const status = knownFields(report.status)
  if (isUnchanged(machine, { ...report, status })) return tx.machines.seen([machine.id], now)
  await tx.machines.update({ ...machine, status, accessSeen: accessIn(machine, report), lastSeenAt: now })
  if (isDeepStrictEqual(machine.status, status)) return
  const { state, context, progress, lastApply } = status
  // For the owner alone: there are many, and each would be a row for everybody who may see the machine.
  await tx.events.append({
    accountId: machine.ownerId,
    at: now,
    type: 'machine-status',
    subject: machine.id,
    actor: machine.id,
    data: {
      name: machine.name,
      state,
      ...(context === undefined ? {} : { context: { name: context.name, version: context.version } }),
      ...(progress === undefined ? {} : { progress }),
      ...(lastApply === undefined ? {} : { outcome: lastApply.outcome }),
    },
  })
}

/** The others are dropped: an older agent sends a digest of its context, by which guesses of a secret could be tried. */
function knownFields(reported: MachineStatus): MachineStatus {
  return Value.Clean(MachineStatus, structuredClone(reported)) as MachineStatus
}
