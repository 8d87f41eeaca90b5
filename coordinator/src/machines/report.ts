import { isDeepStrictEqual } from 'node:util'
import { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import { Value } from 'typebox/value'
import { pairedActivity } from '../activity.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { Transaction } from '../store/store.ts'

/**
 * Stores a machine's report, and records an event if its status changed.
 *
 * @throws {ApiError} not-signed-in - the machine was forgotten or got a new token in the meantime
 */
export async function recordStatus(
  parts: Parts,
  tx: Transaction,
  { tokenHash }: StoredMachine,
  reported: MachineStatus,
): Promise<void> {
  const now = parts.clock.now()
  const machine = await tx.machines.byToken(tokenHash)
  if (machine === undefined) throw new ApiError('not-signed-in')
  const status = knownFields(reported)
  if (isDeepStrictEqual(machine.status, status)) return tx.machines.seen([machine.id], now)
  await tx.machines.update({ ...machine, status, lastSeenAt: now })
  const { state, context, progress, lastApply } = status
  await tx.metricCounters.increment(pairedActivity(machine.status.lastApply, lastApply))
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
