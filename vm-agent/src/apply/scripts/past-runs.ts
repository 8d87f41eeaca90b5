import { join } from 'node:path'
import { isRecord } from '@muster/protocol/encoding/json.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Type } from 'typebox'
import type { TargetMachine } from '../machine.ts'
import { readState, writeStateText } from '../state/state-text.ts'
import type { OwnerScript } from './owner-script.ts'
import { PastRun, UNKNOWN_DECLARATIONS } from './past-run.ts'

/** State file (0600) with the runs of owners' scripts. Neither a switch nor an undo removes anything from it. */
export const PAST_RUNS_FILE = 'past-runs.json'

export const PAST_RUNS_FORMAT = storedFormat('vm-agent/past-runs', Type.Array(PastRun), {
  recovery: 'Restore it from a backup, or write [] into it. Scripts may then run again, so check the plan first.',
  // 0.4.0 did not record what a run's context declared.
  convert: (runs) =>
    Array.isArray(runs) ? runs.map((run) => (isRecord(run) ? { declared: UNKNOWN_DECLARATIONS, ...run } : run)) : runs,
})

/** Reads the past runs, oldest first. @throws {ApplyError} */
export async function readPastRuns(stateDirectory: string): Promise<readonly PastRun[]> {
  return (await readState(join(stateDirectory, PAST_RUNS_FILE), PAST_RUNS_FORMAT)) ?? []
}

/** Encodes the past runs for saving; null if there are none. */
export function encodePastRuns(runs: readonly PastRun[]): string | null {
  return runs.length === 0 ? null : JSON.stringify(runs)
}

/** Records a run. On a live system it is saved at once, because no rollback reverts it. @throws {ApplyError} */
export async function rememberRun({ pastRuns, setting, isPreview }: TargetMachine, run: PastRun): Promise<void> {
  for (const replaced of run.result === 'declined' ? [run.result] : [run.result, 'started']) {
    const same = pastRuns.findIndex(
      ({ context, address, key, result }) =>
        context === run.context && address === run.address && key === run.key && result === replaced,
    )
    if (same !== -1) pastRuns.splice(same, 1)
  }
  pastRuns.push(run)
  if (setting.isLive && !isPreview)
    await writeStateText(join(setting.stateDirectory, PAST_RUNS_FILE), encodePastRuns(pastRuns))
}

/** Returns the runs of any version of a script, oldest first: in its context, or in one with mostly the same commands. */
export function runsOf(
  { address, lines }: Pick<OwnerScript, 'address' | 'lines'>,
  { pastRuns, setting, inventory }: TargetMachine,
): readonly PastRun[] {
  return pastRuns.filter((run) => {
    const isOwn = run.context === setting.contextKey
    if (isOwn && run.address === address) return true
    // A context may have several similar scripts. One that it no longer has may have been renamed.
    if (isOwn && inventory.resources.has(run.address)) return false
    const shared = run.lines.filter((line) => lines.includes(line)).length
    return (
      2 * shared > Math.min(lines.length, run.lines.length) && 2 * shared >= Math.max(lines.length, run.lines.length)
    )
  })
}

/** Addresses of the scripts that are written to be repeated. */
const BOOT_SCRIPT = /^script:(?:bootcmd$|boothook-|@reboot |.*\/per-boot\/)/

/**
 * Returns a run of what may be the same script under another name or at another position: one that has half of the
 * shorter one's commands, or that the context has dropped. That is reason enough to get the owner's consent, but not
 * to take over its logins, as with `runsOf`. Call it after the dropped resources have been pruned.
 */
export function findPredecessor(
  { address, lines }: OwnerScript,
  { pastRuns, setting, inventory }: TargetMachine,
): PastRun | undefined {
  const earlier = pastRuns.filter(
    (run) =>
      run.result !== 'declined' && run.declared.context !== setting.contextDigest && !BOOT_SCRIPT.test(run.address),
  )
  const isSimilar = (run: PastRun) => {
    const shared = run.lines.filter((line) => lines.includes(line)).length
    return shared > 0 && 2 * shared >= Math.min(lines.length, run.lines.length)
  }
  const isDropped = (run: PastRun) =>
    run.context === setting.contextKey &&
    [address, run.address].every((one) => one.startsWith('script:')) &&
    !inventory.resources.has(run.address)
  return earlier.findLast(isSimilar) ?? earlier.findLast(isDropped)
}
