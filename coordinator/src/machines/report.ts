import { isDeepStrictEqual } from 'node:util'
import { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import type { MachineExchange } from '@muster/protocol/wire/machines/orders.ts'
import { Value } from 'typebox/value'
import { pairedActivity } from '../activity.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { Transaction } from '../store/store.ts'

/** The state that a machine reports in each exchange. */
type Report = Pick<MachineExchange, 'status' | 'access' | 'owner'>

/** Whether a report matches the stored state. */
export function isUnchanged(machine: StoredMachine, report: Report): boolean {
  return accessIn(machine, report) === machine.accessSeen && isDeepStrictEqual(machine.status, report.status)
}

/** A machine that has not seen its transfer yet reports the version of the previous owner's list, which is ignored. */
function accessIn({ ownerId, accessSeen }: StoredMachine, { owner, access = accessSeen }: Report): number {
  return owner === ownerId ? access : accessSeen
}

/**
 * Stores a machine's report, and records an event if its status changed.
 *
 * @throws {ApiError} not-signed-in - the machine was forgotten or got a new token in the meantime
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
  await tx.metricCounters.increment(pairedActivity(machine.status.lastApply, lastApply))
  // Owner only: these events are frequent, and each would need a row for every user who can see the machine.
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

/**
 * Drops unknown fields. Older agents send a digest of their context, which could be used to brute-force a secret in it.
 */
function knownFields(reported: MachineStatus): MachineStatus {
  return Value.Clean(MachineStatus, structuredClone(reported)) as MachineStatus
}
