import { MACHINE_SILENT_AFTER_MS } from '@muster/protocol/wire/machines/machines.ts'
import type { AgentRuns } from '../store/machines/machines.ts'

/*
 * Copies of one disk poll with the same token. After a reboot, the earlier run of the agent never polls again, whereas
 * the runs of copies keep taking turns.
 */

/** Maximum number of runs that are remembered. */
const MAX_RUNS = 8
/** Returns that prove a copy. One late request of a stopped agent causes two, and a restored snapshot causes one. */
const RETURNS_OF_COPIES = 4

/** Whether copies of a machine have run at once. That stays true until the machine is paired again. */
export function hasCopies(runs: AgentRuns | null): boolean {
  return runs !== null && runs.returns >= RETURNS_OF_COPIES
}

/** Adds a poll to a machine's runs. @returns the same object if there is nothing to store */
export function nextRuns(runs: AgentRuns | null, run: AgentRuns['recent'][number], now: number): AgentRuns {
  if (runs === null) return { recent: [run], returns: 0, returnedAt: 0 }
  if (hasCopies(runs) || runs.recent.at(-1)?.id === run.id) return runs
  const others = runs.recent.filter(({ id }) => id !== run.id)
  const recent = [...others, run].slice(-MAX_RUNS)
  if (others.length === runs.recent.length) return { ...runs, recent, returns: 0 }
  const isInARow = now - runs.returnedAt <= MACHINE_SILENT_AFTER_MS
  return { recent, returns: isInARow ? runs.returns + 1 : 1, returnedAt: now }
}

/** Returns the distinct addresses of the two runs that polled last. Earlier ones may be from before a reboot. */
export function addressesOfCopies({ recent }: AgentRuns): string[] {
  return [...new Set(recent.slice(-2).flatMap(({ address }) => address ?? []))].sort()
}
