import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { syncPath } from '@muster/runtime/files/durable-file.ts'
import { holderFile } from '@muster/runtime/lifecycle/state-lock.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { APPLY_LOCK, takeApplyLock } from '../apply/state/apply-lock.ts'
import {
  type CloneNote,
  IDENTITY_FILE,
  type IdentityRecord,
  isSameRecord,
  loadIdentity,
  saveIdentity,
} from './identity-record.ts'
import {
  type ChangedEvidence,
  compareEvidence,
  type MachineEvidence,
  mergeEvidence,
  readMachineEvidence,
} from './machine-evidence.ts'
import { createTreeReader } from './small-file.ts'
import { unusableState } from './state-file.ts'

/** Dependencies of `checkIdentity`. */
export interface IdentityDeps {
  readonly clock: Clock
  readonly log: Log
  /** Called after each step of resetting a clone. Crash tests kill the process here. */
  readonly onStep?: (step: string) => void
}

/** The machine to check, and its state directory. */
export interface IdentityOptions {
  readonly root: string
  readonly stateDir: string
  readonly signal: AbortSignal
}

/** What a clone keeps of the state directory. All else may be the original's keys, secrets or contexts, and is deleted. */
const KEPT_BY_A_CLONE: ReadonlySet<string> = new Set([
  // The running agent's own.
  ...[IDENTITY_FILE, 'agent.sock', 'agent.log', 'versions', 'update.json'],
  ...['run.lock', APPLY_LOCK].flatMap((lock) => [lock, holderFile(lock)]),
  // The records of what was applied to the disk, which are equally true of the clone.
  ...['journal', 'memory.json', 'history.json', 'past-runs.json', 'usage.json', 'output'],
  ...['interrupted-packages.json', 'packages'],
  // Users' files that an apply has replaced.
  ...['originals', 'saved'],
])

/** How long to wait for a manual apply that is running while the agent starts. */
const LOCK_WAIT_SECONDS = 30

const MESSAGES: Readonly<Record<ChangedEvidence, string>> = {
  'product-uuid': 'its hardware UUID',
  'instance-id': 'its cloud instance ID',
  'machine-id': '/etc/machine-id',
}

/**
 * Checks at startup whether this machine is a clone. On a clone, it deletes the original's keys and identity before
 * they can be used, so that it never impersonates the original. If interrupted, the next start finishes the job. Call
 * it with the run lock held, after any interrupted apply has been rolled back.
 * @returns notices for the console
 * @throws {AgentError} state-damaged, state-unusable; {ApplyError} locked, not-permitted
 */
export async function checkIdentity(deps: IdentityDeps, options: IdentityOptions): Promise<readonly string[]> {
  const { stateDir } = options
  const now = await readMachineEvidence(createTreeReader(options.root, options.signal))
  const known = await loadIdentity(stateDir)
  if (known === undefined) {
    await saveIdentity(stateDir, { evidence: now, since: deps.clock.now(), clone: undefined })
    return []
  }
  if (known.clone?.isReset === false) return resetClone(deps, options, { now, clone: known.clone })
  const { verdict, changed } = compareEvidence(known.evidence, now)
  if (verdict === 'clone') {
    const clone: CloneNote = { noticedAt: deps.clock.now(), changed, isReset: false }
    await saveIdentity(stateDir, { ...known, clone })
    deps.onStep?.('noticed')
    return resetClone(deps, options, { now, clone })
  }
  const record: IdentityRecord = { ...known, evidence: mergeEvidence(known.evidence, now) }
  if (!isSameRecord(known, record)) await saveIdentity(stateDir, record)
  if (verdict === 'same') return []
  deps.log.warn({ changed }, 'the machine-id changed, but no other identifier did; treating this as the same machine')
  return [formatWeakEvidence(stateDir)]
}

/** Deletes whatever remains of the original's state, then records the new identity. */
async function resetClone(
  { clock, log, onStep }: IdentityDeps,
  { stateDir, signal }: IdentityOptions,
  { now, clone }: { readonly now: MachineEvidence; readonly clone: CloneNote },
): Promise<readonly string[]> {
  const lock = await takeApplyLock(stateDir, {
    waitSeconds: LOCK_WAIT_SECONDS,
    command: 'muster-agent run',
    signal,
  })
  try {
    for (const name of await readdir(stateDir)) {
      if (KEPT_BY_A_CLONE.has(name)) continue
      await remove(join(stateDir, name))
      onStep?.(name)
    }
    await syncPath(stateDir)
  } finally {
    await lock.release()
  }
  await saveIdentity(stateDir, { evidence: now, since: clock.now(), clone: { ...clone, isReset: true } })
  onStep?.('done')
  log.warn({ changed: clone.changed }, "this machine is a clone; removed the original's keys and pairing")
  return [formatCloneNotice(clone.changed)]
}

async function remove(path: string): Promise<void> {
  try {
    await rm(path, { recursive: true, force: true })
  } catch (cause) {
    throw unusableState(path, 'removed', cause)
  }
}

/** Formats the reason why a machine is considered a clone. */
export function cloneReason(changed: readonly ChangedEvidence[]): string {
  const strong = changed.filter((one) => one !== 'machine-id').map((one) => MESSAGES[one])
  return strong.length > 1 ? `${strong.join(' and ')} have changed` : `${strong.join('')} has changed`
}

function formatCloneNotice(changed: readonly ChangedEvidence[]): string {
  return `This machine is a clone of another one: ${cloneReason(changed)}. The original's keys and pairing were removed, and it starts as a new machine.`
}

function formatWeakEvidence(stateDir: string): string {
  return `/etc/machine-id has changed, so this machine may be a clone, but no other identifier confirms it. If it is a clone, stop the agent and remove ${stateDir}.`
}
