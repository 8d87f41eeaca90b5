import type { JoinSettings } from '@muster/contexts/join/join-section.ts'
import type { PlaceholderSource } from '@muster/contexts/plan/placeholders.ts'
import type { Mesh } from '@muster/mesh/mesh.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { backoffMs } from '@muster/runtime/time/retry.ts'
import { type JoinFile, placeholdersWithoutAnswers, readJoinFile } from './join-file.ts'
import { joinFileChange } from './join-file-change.ts'
import { type MeshSession, type OpenMeshSession, runMeshSession } from './mesh-session.ts'
import { type MeshView, meshViewOf } from './mesh-view.ts'
import { placeholderValues } from './placeholder-values.ts'

type ClusterAnswers = Extract<PlaceholderSource, { kind: 'cluster' }>

/** Dependencies of `createMembership`. */
export interface MembershipDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly root: string
  readonly open: OpenMeshSession
}

/** Whether and how this machine is in a cluster, while the agent runs. */
export interface Membership {
  readonly service: Service
  /** Undefined: there is nothing to join. */
  view(): MeshView | undefined
  /** Undefined while the machine takes part in none. */
  mesh(): Mesh | undefined
  /** The mesh with its node; another one after each change of the join file. */
  session(): Pick<MeshSession, 'mesh' | 'node'> | undefined
  /** Present values for the placeholders of a context. */
  placeholders(): Promise<PlaceholderSource>
  /** The file may be another: after an apply, for example. */
  look(): void
  /** Calls the listener when the view has changed. @returns stops */
  onChange(listener: () => void): () => void
  /** Calls the listener when these values have changed. @returns stops */
  onAnswers(listener: () => void): () => void
}

/** Mesh changes are gathered for 100 ms. */
const GATHER_MS = 100
const TRY_AGAIN = { baseMs: 1_000, maxMs: 5 * 60_000 } as const

/**
 * Makes the machine a member as soon as there is a join file, and another one when it changes. A failure
 * never ends the agent: the view shows it, and joining is retried with growing waits and at each change of the file.
 */
export function createMembership(deps: MembershipDeps): Membership {
  const { clock, log } = deps
  const touched = createBell()
  const listeners = { change: new Set<() => void>(), answers: new Set<() => void>() }
  /** While no session runs. */
  let resting: MeshView | undefined
  let session: MeshSession | undefined
  let answers: ClusterAnswers | undefined
  let failures = 0

  const emit = (event: keyof typeof listeners) => {
    for (const listener of listeners[event]) listener()
  }
  const show = (view: MeshView | undefined) => {
    resting = view
    emit('change')
  }
  const listenTo = (event: keyof typeof listeners) => (listener: () => void) => {
    listeners[event].add(listener)
    return () => void listeners[event].delete(listener)
  }
  const note = async (current: MeshSession) => {
    const now = placeholderValues(current.mesh, current.userAddress())
    if (current.mesh.phase().phase === 'member') failures = 0
    emit('change')
    if (answers !== undefined && isSame(answers, now)) return
    answers = now
    emit('answers')
  }
  const forget = () => {
    if (answers === undefined) return
    answers = undefined
    emit('answers')
  }
  const fail = (error: unknown) => {
    const view = troubleOf(error)
    log.warn({ error, code: view.code, failures }, 'cannot take part in the cluster; retrying')
    failures += 1
    show(view)
  }

  async function join(settings: JoinSettings, signal: AbortSignal): Promise<void> {
    try {
      show({ phase: 'starting', cluster: settings.cluster })
      const opened = await deps.open(settings)
      session = opened
      log.info({ cluster: settings.cluster, peer: opened.mesh.self }, 'opened the mesh of the cluster')
      await runMeshSession(deps, opened, [createNoteService(clock, opened.mesh, () => note(opened))], signal)
    } finally {
      session = undefined
      emit('change')
    }
  }

  /** One look at the file, and what comes of it, until it is another. */
  async function turn(signal: AbortSignal): Promise<void> {
    const over = new AbortController()
    const either = AbortSignal.any([signal, over.signal])
    const file = await readJoinFile(deps.root)
    const change = joinFileChange({ root: deps.root, clock, touched }, file, either)
    try {
      if (file.kind === 'join') await takePart(file.settings, change, either)
      else {
        show(file.kind === 'absent' ? undefined : badFile(file))
        forget()
        await change
      }
    } finally {
      over.abort()
      await change
    }
  }

  async function takePart(settings: JoinSettings, change: Promise<void>, signal: AbortSignal): Promise<void> {
    const stop = new AbortController()
    let isFailed = false
    const running = join(settings, AbortSignal.any([signal, stop.signal])).catch((error: unknown) => {
      if (signal.aborted || stop.signal.aborted) return
      isFailed = true
      fail(error)
    })
    await Promise.race([running, change])
    stop.abort()
    await running
    if (!isFailed) return
    const again = clock.sleep(backoffMs(failures - 1, TRY_AGAIN, deps.random), signal).catch(() => undefined)
    await Promise.race([change, again])
  }

  return {
    view: () => (session === undefined ? resting : meshViewOf(session.mesh)),
    mesh: () => session?.mesh,
    session: () => session,
    placeholders: async () => answers ?? placeholdersWithoutAnswers(deps.root),
    look: () => touched.ring(),
    onChange: listenTo('change'),
    onAnswers: listenTo('answers'),
    service: {
      name: 'membership',
      async run({ signal, ready }) {
        ready()
        while (!signal.aborted) {
          await turn(signal)
        }
      },
    },
  }
}

/** Calls `note` at once and after changes of the mesh, many changes together. */
function createNoteService(clock: Clock, mesh: Mesh, note: () => Promise<void>): Service {
  return {
    name: 'answers of the cluster',
    async run({ signal, ready }) {
      const bell = createBell()
      let isNews = true
      const stop = mesh.onChange(() => {
        isNews = true
        bell.ring()
      })
      ready()
      try {
        while (!signal.aborted) {
          if (!isNews) await bell.rung(signal)
          await clock.sleep(GATHER_MS, signal)
          isNews = false
          await note()
        }
      } catch (error) {
        if (!signal.aborted) throw error
      } finally {
        stop()
      }
    },
  }
}

function badFile({ message, hint }: Extract<JoinFile, { kind: 'bad' }>): MeshView {
  return { phase: 'trouble', code: 'bad-join-file', message, hint }
}

function troubleOf(error: unknown): Extract<MeshView, { phase: 'trouble' }> {
  if (error instanceof CodedError) {
    const { code, message, hint } = error
    return { phase: 'trouble', code: `${code}`, message, hint }
  }
  const message = error instanceof Error ? error.message : 'the mesh ended in an unexpected way'
  return { phase: 'trouble', code: 'internal', message, hint: 'Look at the log of the agent.' }
}

function isSame(left: ClusterAnswers, right: ClusterAnswers): boolean {
  const textOf = ({ values, known }: ClusterAnswers) => JSON.stringify([[...values].sort(), known])
  return textOf(left) === textOf(right)
}
