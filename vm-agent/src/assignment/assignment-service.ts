import { digestText } from '@muster/contexts/context/digest.ts'
import { hasSucceeded } from '@muster/protocol/wire/apply-success.ts'
import type { Assignment, AssignmentRequest, MoveWish } from '@muster/protocol/wire/assignments.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { runUnless } from '@muster/runtime/async/run-unless.ts'
import { createTaskGroup, type TaskGroup } from '@muster/runtime/async/task-group.ts'
import type { Service, ServiceScope } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { backoffMs } from '@muster/runtime/time/retry.ts'
import type { ApplyGate } from '../apply/apply-gate.ts'
import type { ApplyDeps, ApplyReport } from '../apply/apply-report.ts'
import type { Membership } from '../cluster/membership.ts'
import type { Replanning } from '../cluster/replan-service.ts'
import type { EvictionNotice } from '../eviction/eviction-source.ts'
import { type EvictionWatch, isEvicted } from '../eviction/eviction-watch.ts'
import { type AskingWaits, agentsFor, createCloudAgentAsking, DEFAULT_WAITS } from './ask-cloud-agent.ts'
import { type AssignmentRecord, reportOf } from './assignment-state.ts'
import { type AssignmentWords, assignmentWords } from './assignment-words.ts'
import { createKeptAssignment } from './kept-assignment.ts'
import type { AssignmentEvent } from './next-assignment.ts'
import type { RemainingWork } from './remaining-work.ts'

/** Reasons that are logged when a context was not applied whole. */
const MAX_REASONS = 20

/** Dependencies of `createAssignments`. */
export interface AssignmentsDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly gate: ApplyGate
  readonly applyDeps: ApplyDeps
  readonly membership: Pick<Membership, 'session' | 'onChange'>
  readonly replanning: Pick<Replanning, 'onApplied'>
  /** Gives this machine the folders that the one before it has kept. */
  restore(kept: NonNullable<Assignment['keep']>, signal: AbortSignal): Promise<void>
  /** All that a draining machine ends first. */
  readonly work: readonly RemainingWork[]
  readonly evictions: Pick<EvictionWatch, 'notice' | 'onChange'>
  /** @default DEFAULT_WAITS */
  readonly waits?: AskingWaits | undefined
}

/** An apply that has ended. */
type AppliedContext = Pick<ApplyReport, 'context' | 'summary'>

/** The assignment that this machine has from its cloud agent, while the agent runs. */
export interface Assignments {
  readonly service: Service
  /** Of the cluster, by name. */
  secrets(): Assignment['secrets']
  /** Folders to copy; undefined before those of a former machine are restored. */
  kept(): Assignment['keep']
  /** Undefined without an assignment. */
  words(): AssignmentWords | undefined
  /** Undefined without an assignment. */
  record(): AssignmentRecord | undefined
  /** Asks for this machine to be moved; undefined withdraws that. Does nothing without an assignment. */
  move(wish: MoveWish | undefined): Promise<void>
  /** Calls the listener when the words may have changed. @returns stops */
  onChange(listener: () => void): () => void
  /** Calls the listener after each apply of this service. @returns stops */
  onApplied(listener: (applied: AppliedContext) => void): () => void
}

/** Between two tries of a context that failed. */
const RETRY = { baseMs: 30_000, maxMs: 60 * 60_000 } as const

/**
 * Keeps a question open at the cloud agent that has made this machine, and makes the machine what the answer says. While no agent
 * answers, the machine stays as it is.
 */
export function createAssignments(deps: AssignmentsDeps): Assignments {
  const { clock, random, log, applyDeps, gate, membership } = deps
  const kept = createKeptAssignment({ clock, log, stateDirectory: applyDeps.stateDirectory })
  const askCloudAgent = createCloudAgentAsking(deps, deps.waits ?? DEFAULT_WAITS)
  const listeners = { applied: new Set<(applied: AppliedContext) => void>(), change: new Set<() => void>() }
  const bell = createBell()
  listeners.change.add(bell.ring)
  let running: TaskGroup | undefined
  const assignment = () => kept.state().record?.assignment

  async function take(event: AssignmentEvent, tasks: TaskGroup): Promise<void> {
    for (const effect of await kept.take(event))
      tasks.start(async (signal) => {
        if (effect.type === 'apply') return apply(effect.context, tasks, signal)
        await clock.sleep(effect.ms, signal)
        await take({ type: 'tick' }, tasks)
      })
    for (const listener of listeners.change) listener()
  }

  async function apply(
    { text, ...name }: NonNullable<Assignment['context']>,
    tasks: TaskGroup,
    signal: AbortSignal,
  ): Promise<void> {
    const context = { ...name, digest: digestText(text) }
    const record = kept.state().record
    if (record?.isRestored === false) {
      // Before the services of the context begin to write there.
      if (record.assignment.keep !== undefined) await deps.restore(record.assignment.keep, signal)
      await take({ type: 'restored' }, tasks)
    }
    log.info({ context: name.name, version: name.version }, 'applying the context of the cloud agent')
    const { applyProposal } = await import('../orders/change-machine.ts')
    const proposal = { text, context, isStrict: false }
    const proposed = { applyDeps, gate, by: undefined, signal }
    const { summary, report } = await applyProposal(proposed, proposal, () => undefined)
    // It was taken back, and begins again at the next start.
    if (summary.errorCode === 'aborted') return
    // Its console is what the owner of the cluster sees of the machine.
    const reasons = report.filter((line) => /^(?:not done|warning|error|hint):/.test(line)).slice(0, MAX_REASONS)
    if (!hasSucceeded(summary)) for (const reason of reasons) log.warn({}, reason)
    for (const listener of listeners.applied) listener({ context, summary })
    const failures = kept.state().record?.outcome?.failures ?? 0
    await take({ type: 'ended', summary, retryMs: backoffMs(failures, RETRY, random) }, tasks)
  }

  function request() {
    const isBusy = kept.state().isApplying || deps.work.some((one) => one.isLeft())
    const eviction = evictionOf(deps.evictions.notice())
    const isDrained = assignment()?.isDraining === true && !isBusy
    return {
      ...reportOf(kept.state()),
      ...moveOf(kept.state().record),
      isDrained,
      ...(eviction === undefined ? {} : { eviction }),
    }
  }

  /** One question, or a wait for somebody who can be asked. */
  async function turn(session: ReturnType<Membership['session']>, tasks: TaskGroup, signal: AbortSignal) {
    const agents = session === undefined ? [] : agentsFor(session.mesh)
    if (session === undefined || agents.length === 0) return bell.rung(signal)
    const isLeaving = assignment()?.isDraining === true || isEvicted(deps.evictions)
    session.node.setState(isLeaving ? 'draining' : 'ready')
    const asked = request()
    const isNews = () => membership.session() !== session || JSON.stringify(request()) !== JSON.stringify(asked)
    const ask = async (either: AbortSignal) => {
      const answer = await askCloudAgent({ node: session.node, agents, request: asked }, either)
      if (answer === undefined) return
      if (answer.digest !== asked.holding) log.info(factsOf(answer), 'the cloud agent has a new assignment')
      await take({ type: 'answered', cluster: session.mesh.cluster, assignment: answer }, tasks)
    }
    await runUnless(ask, { isOver: isNews, changed: bell.rung, signal })
  }

  async function loop(tasks: TaskGroup, signal: AbortSignal): Promise<void> {
    let joined: ReturnType<Membership['session']>
    while (!signal.aborted) {
      const session = membership.session()
      if (session !== undefined && session !== joined)
        await take({ type: 'joined', cluster: session.mesh.cluster }, tasks)
      joined = session
      if (membership.session() === session) await turn(session, tasks, signal)
    }
  }

  async function run({ signal, ready }: ServiceScope): Promise<void> {
    await kept.restore()
    const tasks = createTaskGroup(signal)
    running = tasks
    const stopFollowing = deps.replanning.onApplied(({ context, summary }) => {
      const text = assignment()?.context?.text
      if (text === undefined || digestText(text) !== context.digest) return
      tasks.start(() => take({ type: 'followed', summary }, tasks))
    })
    const stops = [stopFollowing, ...[membership, deps.evictions, ...deps.work].map((one) => one.onChange(bell.ring))]
    ready()
    tasks.start((life) => loop(tasks, life))
    try {
      await Promise.race([aborted(signal), tasks.failure])
    } finally {
      running = undefined
      for (const stop of stops) stop()
      await tasks.settled()
    }
  }

  return {
    secrets: () => assignment()?.secrets ?? {},
    kept: () => (kept.state().record?.isRestored === true ? assignment()?.keep : undefined),
    words: () => assignmentWords(kept.state().record),
    record: () => (running === undefined ? undefined : kept.state().record),
    async move(wish) {
      if (running === undefined) return
      await take({ type: 'move', move: wish && { ...wish, since: isoTime(clock.now()) } }, running)
    },
    onChange: (listener) => listenTo(listeners.change, listener),
    onApplied: (listener) => listenTo(listeners.applied, listener),
    service: { name: 'assignment', run },
  }
}

function listenTo<T>(listeners: Set<T>, listener: T): () => void {
  listeners.add(listener)
  return () => void listeners.delete(listener)
}

function evictionOf(notice: EvictionNotice | null | undefined): AssignmentRequest['eviction'] {
  if (notice === undefined || notice === null) return notice
  return { from: notice.from, ...(notice.endsAt === undefined ? {} : { endsAt: isoTime(notice.endsAt) }) }
}

function moveOf(record: AssignmentRecord | undefined): Pick<AssignmentRequest, 'move' | 'moveAnswer'> {
  if (record?.move === undefined) return {}
  const { since: _, answer = null, ...move } = record.move
  return { move, moveAnswer: answer }
}

function factsOf({ context, isDraining }: Assignment) {
  return { context: context?.name, version: context?.version, isDraining }
}
