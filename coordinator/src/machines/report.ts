import { isDeepStrictEqual } from 'node:util'
import { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import type { MachineExchange } from '@muster/protocol/wire/machines/orders.ts'
import { Value } from 'typebox/value'
import { pairedActivity } from '../activity.ts'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { AgentRuns, StoredMachine } from '../store/machines/machines.ts'
import type { Transaction } from '../store/store.ts'
import { hasCopies, nextRuns } from './copies.ts'

type Report = Pick<MachineExchange, 'status' | 'runId'>

/** Whether a report says nothing but that the machine is still there. */
export function isRepeated(machine: StoredMachine, report: Report, now: number): boolean {
  return isDeepStrictEqual(machine.status, report.status) && runsAfter(machine, report, now) === machine.runs
}

function runsAfter({ runs }: StoredMachine, { runId, status }: Report, now: number): AgentRuns | null {
  return runId === undefined ? runs : nextRuns(runs, { id: runId, address: status.addresses[0] ?? null }, now)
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
  // The statuses of copies would alternate forever.
  if (hasCopies(machine.runs)) return tx.machines.seen([machine.id], now)
  const status = knownFields(report.status)
  const runs = runsAfter(machine, report, now)
  await tx.machines.update({ ...machine, status, runs, lastSeenAt: now })
  if (isDeepStrictEqual(machine.status, status) && !hasCopies(runs)) return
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

/** Drops unknown fields, whose size no schema limits. */
function knownFields(reported: MachineStatus): MachineStatus {
  return Value.Clean(MachineStatus, structuredClone(reported)) as MachineStatus
}
