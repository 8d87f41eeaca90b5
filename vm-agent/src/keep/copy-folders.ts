import { createHash } from 'node:crypto'
import { digestText } from '@muster/contexts/context/digest.ts'
import type { Mesh, PeerId } from '@muster/mesh/mesh.ts'
import { createCopyRequests } from '@muster/mesh/node/copy-requests.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Assignment } from '@muster/protocol/wire/assignments.ts'
import type { KeptCopy } from '@muster/protocol/wire/kept-copies.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { ApplyError } from '../apply/apply-error.ts'
import { agentsFor } from '../assignment/ask-cloud-agent.ts'
import type { Membership } from '../cluster/membership.ts'
import { KeepError } from './keep-error.ts'
import { listFolders } from './list-folders.ts'
import { readFolders } from './read-folders.ts'
import { sealArchive } from './seal-archive.ts'

/** Folders of an assignment. */
export type KeptFolders = NonNullable<Assignment['keep']>
/** The cluster of this machine, with its node. */
export type KeepSession = NonNullable<ReturnType<Membership['session']>>

/** What copying and restoring need. */
export interface KeepDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Of the machine. */
  readonly root: string
}

/**
 * Gives the folders to the cloud agents that keep them, if those have not got them as they are.
 *
 * @returns false when the agent of this cloud has not taken a copy that was made for it
 */
export type CopyFolders = (session: KeepSession, kept: KeptFolders, signal: AbortSignal) => Promise<boolean>

/** 64 MiB over a slow line between clouds. */
const SEND_LIMIT_MS = 10 * 60_000
const TELL_LIMIT_MS = 10_000
/** File times are as coarse as a tick of the kernel: a later change may look like none. */
const COARSE_MS = 50

/** One of the places where copies are: this cloud, and another one. */
interface Holder {
  /** The agent that has got the last copy. */
  peer: PeerId | undefined
  /** Of what it has. */
  mark: string | undefined
}

/** Remembers who has which copy. Trouble is told once, to the owner too. */
export function createFolderCopies({ clock, random, log, root }: KeepDeps): CopyFolders {
  const holders: readonly Holder[] = [newHolder(), newHolder()]
  let trouble: string | undefined

  const store = async (
    { node }: KeepSession,
    holder: Holder,
    agents: readonly PeerId[],
    { copy, sealed, mark }: { readonly copy: KeptCopy; readonly sealed: Uint8Array; readonly mark: string | undefined },
    signal: AbortSignal,
  ) => {
    const isLast = (peer: PeerId) => peer === holder.peer
    for (const peer of [...agents.filter(isLast), ...agents.filter((one) => !isLast(one))]) {
      const limit = timeoutSignal(clock, SEND_LIMIT_MS, signal)
      try {
        await createCopyRequests(node.programs).store(peer, copy, sealed, limit.signal)
        Object.assign(holder, { peer, mark })
        return true
      } catch (error) {
        signal.throwIfAborted()
        if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
        log.warn({ agent: peer, error }, 'a cloud agent does not accept the copy of the folders to keep')
      } finally {
        limit.cancel()
      }
    }
    holder.mark = undefined
    return false
  }

  const copyNow: CopyFolders = async (session, { folders, key }, signal) => {
    const slot = session.mesh.membership()?.slot
    const agents = keepingAgents(session.mesh)
    // Copies that were sealed with a former key are of no use.
    const markOf = (mark: string) => digestText(`${key} ${mark}`)
    const before = await listFolders(root, folders)
    const lacking = holders.filter((one, index) => one.mark !== markOf(before.mark) && (agents[index] ?? []).length > 0)
    if (slot === undefined || before.folders.length === 0 || lacking.length === 0) return true
    const takenAt = clock.now()
    const { listing, archive } = await readFolders(root, folders, { clock, signal })
    const sealed = await sealArchive(archive, new Secret(key), random)
    const digest = createHash('sha256').update(sealed).digest('hex')
    const copy = { slot, takenAt: isoTime(takenAt), bytes: sealed.length, digest }
    const mark = listing.changedAt + COARSE_MS < takenAt ? markOf(listing.mark) : undefined
    const taken: boolean[] = []
    for (const [index, holder] of holders.entries()) {
      const give = () => store(session, holder, agents[index] ?? [], { copy, sealed, mark }, signal)
      taken.push(!lacking.includes(holder) || (await give()))
    }
    log.debug({ bytes: sealed.length, files: archive.contents.length }, 'copied the folders to keep')
    return taken[0] === true
  }

  return async (session, kept, signal) => {
    try {
      const isTaken = await copyNow(session, kept, signal)
      if (trouble !== undefined) log.info({}, 'the folders to keep can be copied again')
      trouble = undefined
      return isTaken
    } catch (error) {
      signal.throwIfAborted()
      if (!(error instanceof KeepError || error instanceof ApplyError)) throw error
      if (trouble === error.message) return true
      trouble = error.message
      log.error({ error }, 'cannot copy the folders to keep')
      await tellOwner(session, { clock, text: `has no new copy of its folders: ${trouble}`, isTrouble: true }, signal)
      return true
    }
  }
}

/** Agents of this cloud, and those of the others: each list may have several, of which one is enough. */
function keepingAgents(mesh: Mesh): readonly [readonly PeerId[], readonly PeerId[]] {
  const own = agentsFor(mesh)
  const cloud = mesh.membership()?.slot.cloud
  const others = (mesh.definition()?.clouds ?? []).filter(({ name }) => name !== cloud)
  return [own, own.length === 0 ? [] : others.flatMap(({ agents }) => agents.map(({ peer }) => peer))]
}

/** An event of the cluster. It is not repeated: the log of this machine has it as well. @returns whether an agent took it */
export async function tellOwner(
  { mesh, node }: KeepSession,
  { clock, text, isTrouble }: { readonly clock: Clock; readonly text: string; readonly isTrouble: boolean },
  signal: AbortSignal,
): Promise<boolean> {
  const [agent] = agentsFor(mesh)
  if (agent === undefined) return false
  const limit = timeoutSignal(clock, TELL_LIMIT_MS, signal)
  try {
    await createCopyRequests(node.programs).tell(agent, text.slice(0, MAX_WORDS), isTrouble, limit.signal)
    return true
  } catch (error) {
    signal.throwIfAborted()
    if (!(error instanceof CodedError) && !limit.signal.aborted) throw error
    return false
  } finally {
    limit.cancel()
  }
}

const MAX_WORDS = 800

function newHolder(): Holder {
  return { peer: undefined, mark: undefined }
}
