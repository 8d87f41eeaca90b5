import { createBell } from '@muster/runtime/async/bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import type { RemainingWork } from '../assignment/remaining-work.ts'
import type { Membership } from '../cluster/membership.ts'
import type { CopyFolders, KeepDeps, KeptFolders } from './copy-folders.ts'

/** The folders that outlive this machine. */
export interface KeepService extends RemainingWork {
  readonly service: Service
  /** Gives the machine the folders of the one before it; to be done before anything uses them. */
  restore(kept: KeptFolders, signal: AbortSignal): Promise<void>
}

/** Dependencies of `createKeepService`. */
export interface KeepServiceDeps extends KeepDeps {
  readonly membership: Pick<Membership, 'session'>
  /** Undefined while nothing is to be copied: there are no such folders, or they are not restored yet. */
  kept(): KeptFolders | undefined
  isDraining(): boolean
  /** Calls the listener when `kept` or `isDraining` may have changed. @returns stops */
  onAssignment(listener: () => void): () => void
}

const COPY_EVERY_MS = 60_000
/** A machine that is about to end loses what it has written since the last copy. */
const COPY_BEFORE_END_MS = 5_000
const NO_LAST_COPY =
  'could not give the last copy of its folders to the agent of its cloud; the newest changes may be lost'

/** Copies the folders while the service runs. A machine without such folders loads nothing for it. */
export function createKeepService(deps: KeepServiceDeps): KeepService {
  const { clock, membership, kept, isDraining } = deps
  const listeners = new Set<() => void>()
  /** A copy was tried since the machine drains. One that cannot be made must not keep the machine for ever. */
  let isTriedAtEnd = false

  const turn = async (copy: CopyFolders, signal: AbortSignal) => {
    const session = membership.session()
    const folders = kept()
    const isAtEnd = isDraining()
    if (session === undefined || folders === undefined) return
    const isTaken = await copy(session, folders, signal)
    if (isTriedAtEnd === isAtEnd) return
    if (isAtEnd && !isTaken) {
      // An agent that refuses looks like one that is dead, and only a dead one is waited for. It cannot take an event either.
      const { tellOwner } = await import('./copy-folders.ts')
      if (!(await tellOwner(session, { clock, text: NO_LAST_COPY, isTrouble: true }, signal))) return
    }
    isTriedAtEnd = isAtEnd
    for (const listener of listeners) listener()
  }

  const follow = async (signal: AbortSignal, changed: (signal: AbortSignal) => Promise<void>) => {
    let copy: CopyFolders | undefined
    while (!signal.aborted) {
      const everyMs = isDraining() ? COPY_BEFORE_END_MS : COPY_EVERY_MS
      const pause = timeoutSignal(clock, everyMs, signal)
      const rung = changed(kept() === undefined ? signal : pause.signal).catch(() => undefined)
      if (kept() !== undefined) copy ??= (await import('./copy-folders.ts')).createFolderCopies(deps)
      if (copy !== undefined) await turn(copy, signal)
      await rung
      pause.cancel()
    }
  }

  return {
    isLeft: () => isDraining() && kept() !== undefined && !isTriedAtEnd,
    onChange(listener) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
    async restore(folders, signal) {
      const { restoreCopy } = await import('./restore-copy.ts')
      await restoreCopy(deps, folders, membership.session, signal)
    },
    service: {
      name: 'kept folders',
      async run({ signal, ready }) {
        const bell = createBell()
        const stop = deps.onAssignment(bell.ring)
        ready()
        try {
          await follow(signal, bell.rung)
        } catch (error) {
          if (!signal.aborted) throw error
        } finally {
          stop()
        }
      },
    },
  }
}
