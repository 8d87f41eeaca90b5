import { createCopyRequests } from '@muster/mesh/node/copy-requests.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { KeptCopy } from '@muster/protocol/wire/kept-copies.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { backoffMs } from '@muster/runtime/time/retry.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { agentsFor } from '../assignment/ask-cloud-agent.ts'
import { type KeepDeps, type KeepSession, type KeptFolders, tellOwner } from './copy-folders.ts'
import { KeepError } from './keep-error.ts'
import { restoreFolders } from './restore-folders.ts'
import { openArchive } from './seal-archive.ts'

/** `damaged`: another copy may be better · `later`: nobody answers, the disk is full, or it must be waited for */
type Outcome = 'done' | 'damaged' | 'later'

const LIMIT_MS = 10 * 60_000
const AGAIN = { baseMs: 1_000, maxMs: 30_000 } as const

/**
 * Gives this machine the folders of the one before it in its place. Resolves when they are there, or when there is no copy: a
 * queue must not begin empty only because an agent is away for a moment.
 *
 * @param sessionOf - undefined while the machine is in no cluster
 * @throws the signal's reason
 */
export async function restoreCopy(
  deps: KeepDeps,
  kept: KeptFolders,
  sessionOf: () => KeepSession | undefined,
  signal: AbortSignal,
): Promise<void> {
  const { clock, random } = deps
  const unusable: string[] = []
  for (let failures = 0; ; ) {
    const session = sessionOf()
    const outcome = session === undefined ? 'later' : await tryToRestore(deps, { session, kept, unusable }, signal)
    if (outcome === 'done') return
    if (outcome === 'later') await clock.sleep(backoffMs(failures++, AGAIN, random), signal)
  }
}

interface Trial {
  readonly session: KeepSession
  readonly kept: KeptFolders
  /** Digests of copies that cannot be opened. */
  readonly unusable: string[]
}

async function tryToRestore(deps: KeepDeps, trial: Trial, signal: AbortSignal): Promise<Outcome> {
  const { clock, log } = deps
  const { session, unusable } = trial
  const limit = timeoutSignal(clock, LIMIT_MS, signal)
  const tell = (text: string, isTrouble: boolean) => tellOwner(session, { clock, text, isTrouble }, signal)
  let copy: KeptCopy | undefined
  try {
    const found = await findCopy(trial, limit.signal)
    copy = found?.copy
    if (found === undefined || found.isWaiting) return 'later'
    if (copy === undefined) {
      if (unusable.length > 0) await tell('begins with empty folders: no copy of them can be used', true)
      return 'done'
    }
    await restore(deps, trial, copy, limit.signal)
    log.info({ takenAt: copy.takenAt }, 'restored the kept folders of the machine before this one')
    await tell(
      `has the folders of the machine before it, as they were at ${copy.takenAt}; later changes are lost`,
      false,
    )
    return 'done'
  } catch (error) {
    signal.throwIfAborted()
    if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
    log.warn({ error }, 'cannot restore the kept folders of the machine before this one')
    if (error instanceof KeepError && error.code === 'damaged' && copy !== undefined) {
      unusable.push(copy.digest)
      await tell(`cannot use the copy of its folders from ${copy.takenAt}; it looks for an older one`, true)
      return 'damaged'
    }
    if (error instanceof KeepError || error instanceof ApplyError) {
      await tell(`waits, since its folders cannot be restored: ${error.message}`, true)
    }
    return 'later'
  } finally {
    limit.cancel()
  }
}

async function findCopy({ session: { mesh, node }, unusable }: Trial, signal: AbortSignal) {
  const [agent] = agentsFor(mesh)
  const slot = mesh.membership()?.slot
  if (agent === undefined || slot === undefined) return undefined
  return await createCopyRequests(node.programs).newest(agent, slot, unusable, signal)
}

async function restore({ root }: KeepDeps, trial: Trial, copy: KeptCopy, signal: AbortSignal): Promise<void> {
  const { mesh, node } = trial.session
  const [agent = ''] = agentsFor(mesh)
  const slot = mesh.membership()?.slot ?? copy.slot
  const sealed = await createCopyRequests(node.programs).read(agent, slot, copy, signal)
  const archive = await openArchive(sealed, new Secret(trial.kept.key))
  await restoreFolders(root, archive, trial.kept.folders)
}
