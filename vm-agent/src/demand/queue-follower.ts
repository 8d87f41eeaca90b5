import {
  decideMachines,
  type HeardCloud,
  NO_SCALING_MEMORY,
  type QueueReading,
  type ScalingMemory,
} from '@muster/clusters/autoscaler/decide-machines.ts'
import { queueOwner } from '@muster/clusters/autoscaler/scalable-services.ts'
import { serviceLoads } from '@muster/clusters/autoscaler/service-loads.ts'
import { workerShapes } from '@muster/clusters/autoscaler/worker-shapes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { ScaleRequest, ScaleTarget } from '@muster/protocol/wire/scaling.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { AskAgent } from './ask-program.ts'
import type { ClusterSession } from './demand-service.ts'
import type { ForgetWorkers } from './forget-workers.ts'
import { isSameLook, restAfterLook } from './queue-looks.ts'
import { QueueError } from './queue-program.ts'
import { queueReading, unheardMachines } from './queue-workers.ts'
import type { ReadDefinition } from './read-definition.ts'
import type { ReadQueue } from './read-queue.ts'
import { answersNow, haveAllTaken, type SettledClouds, wordOf } from './settled-clouds.ts'
import type { KeepPlaceholders } from './slurm-placeholders.ts'

/** Dependencies of `createQueueFollower`. */
export interface QueueFollowerDeps {
  readonly clock: Clock
  readonly log: Log
  readonly readDefinition: ReadDefinition
  readonly askAgent: AskAgent
  readonly readQueue: ReadQueue
  readonly forgetWorkers: ForgetWorkers
  /** For a queue of Slurm; left out where no real one is read. */
  readonly keepPlaceholders?: KeepPlaceholders
}

/** When to look at a queue again. */
export interface NextLook {
  /** Milliseconds until then. */
  readonly lookMs: number
  /** Before this time is over, a look that shows the same as the last one would change nothing. */
  readonly decideMs: number
}

/**
 * Looks at the queue of this machine. When something has changed there, or the last decision is old, tells the agents of all
 * clouds how many machines they shall have.
 *
 * @throws the signal's reason
 */
export type FollowQueue = (session: ClusterSession, signal: AbortSignal) => Promise<NextLook>

const MAX_WORDS = 300
/** A new head is configured, and its queue started, within this time: until then its silence is no trouble. */
const STARTING_MS = 180_000
/** While nobody has the definition. */
const TRY_AGAIN_MS = 5_000
/** A head that has just started waits so long for clouds that have not answered: they may have all machines that it needs. */
const FIRST_ANSWERS_MS = 60_000

/** Remembers what the agents have answered, and which machines have no work. */
export function createQueueFollower(deps: QueueFollowerDeps): FollowQueue {
  const { clock, log, readDefinition, askAgent, readQueue, forgetWorkers, keepPlaceholders } = deps
  const heard = new Map<string, HeardCloud>()
  let memory: ScalingMemory = NO_SCALING_MEMORY
  let trouble = ''
  let hasAnswered = false
  /** By the last look; see `unheardMachines`. */
  let unheard: readonly string[] = []
  const startedMs = clock.monotonic()
  /** Of the last decision. */
  let basis: { readonly definition: ClusterDefinition; readonly reading: QueueReading | undefined } | undefined
  let decideAt = startedMs
  /** Until something else is to be said. */
  let settled: SettledClouds | undefined

  /** Asks the first agent of a cloud that answers. */
  const askCloud = async (
    session: ClusterSession,
    { name, agents = [] }: ClusterDefinition['clouds'][number],
    request: ScaleRequest,
    signal: AbortSignal,
  ) => {
    for (const { peer } of agents) {
      const answer = await askAgent(session, peer, request, signal)
      if (answer === undefined) continue
      heard.set(name, { at: clock.now(), answer })
      return answer
    }
    return undefined
  }

  const look = async (session: ClusterSession, definition: ClusterDefinition, signal: AbortSignal) => {
    const demand = queueOwner(definition.services)?.demand
    unheard = []
    if (demand === undefined) return undefined
    try {
      const report = await readQueue(demand, signal)
      const members = session.mesh.members()
      const reading = queueReading(report, members, clock.now())
      unheard = unheardMachines(report.awaited ?? [], members)
      if (trouble !== '') log.info({}, 'the queue can be read again')
      trouble = ''
      hasAnswered = true
      return reading
    } catch (error) {
      if (!(error instanceof QueueError)) throw error
      if (!hasAnswered && clock.monotonic() - startedMs < STARTING_MS) return undefined
      if (trouble !== error.message) log.warn({ error }, 'cannot read the queue; no machines are started for it')
      trouble = error.message
      return undefined
    }
  }

  /** Jobs of machines that are gone need not wait until the queue has noticed. */
  const tidyQueue = async ({ services }: ClusterDefinition, gone: ReadonlySet<string>, signal: AbortSignal) => {
    const demand = queueOwner(services)?.demand
    if (demand === undefined || gone.size === 0) return
    try {
      await forgetWorkers(demand, gone, signal)
      log.info({ workers: gone.size }, 'told the queue that machines are gone')
    } catch (error) {
      if (!(error instanceof QueueError)) throw error
      log.warn({ error }, 'cannot tell the queue that machines are gone; trying again')
    }
  }

  const decide = async (
    session: ClusterSession,
    definition: ClusterDefinition,
    reading: QueueReading | undefined,
    signal: AbortSignal,
  ) => {
    const tellAll = (requestFor: (cloud: string) => ScaleRequest | undefined) =>
      Promise.all(
        definition.clouds.map(async (cloud) => {
          const request = requestFor(cloud.name)
          return request === undefined ? undefined : askCloud(session, cloud, request, signal)
        }),
      )
    settled = undefined
    const answers = await tellAll(() => (unheard.length === 0 ? {} : { unheard: [...unheard] }))
    await tidyQueue(definition, new Set(answers.flatMap((answer) => answer?.gone ?? [])), signal)
    if (clock.monotonic() - startedMs < FIRST_ANSWERS_MS && !haveAllAnswered(definition, heard)) return TRY_AGAIN_MS
    const now = clock.now()
    const startedAt = now - (clock.monotonic() - startedMs)
    const decision = decideMachines({ now, startedAt, definition, reading, clouds: heard }, memory)
    memory = decision.memory
    const explain = (target: ScaleTarget) =>
      trouble === '' ? target : { ...target, why: [trouble.slice(0, MAX_WORDS), ...target.why.slice(1)] }
    await tellAll((cloud) => {
      const targets = decision.targets.get(cloud)
      const known = heard.get(cloud)
      if (targets === undefined || known === undefined) return undefined
      // Until the agent answers, it may have heard this or not.
      heard.set(cloud, { ...known, told: targets })
      const phase = decision.phases.get(cloud)
      return {
        number: known.answer.number,
        targets: targets.map(explain),
        allowances: [...decision.allowances],
        ...(phase === undefined ? {} : { phase }),
        ...(reading === undefined ? {} : { loads: serviceLoads(decision, reading, cloud) }),
        ...(trouble === '' ? {} : { trouble: trouble.slice(0, 1000) }),
      }
    })
    if (decision.quietMs === 0 || trouble !== '' || !haveAllTaken(definition, heard, now)) return decision.nextMs
    settled = { definition, word: wordOf(definition, decision, reading), until: clock.monotonic() + decision.quietMs }
    return decision.quietMs
  }

  /** Decides again without the clouds. @returns undefined when they have to be asked or told something */
  const decideAlone = (definition: ClusterDefinition, reading: QueueReading | undefined) => {
    const leftMs = settled?.definition === definition ? settled.until - clock.monotonic() : 0
    if (leftMs <= 0 || reading === undefined || unheard.length > 0) return undefined
    const now = clock.now()
    const startedAt = now - (clock.monotonic() - startedMs)
    const clouds = answersNow(heard, now)
    const decision = decideMachines({ now, startedAt, definition, reading, clouds }, memory)
    if (decision.quietMs === 0 || !isSameJson(wordOf(definition, decision, reading), settled?.word)) return undefined
    memory = decision.memory
    return Math.min(decision.quietMs, leftMs)
  }

  return async (session, signal) => {
    const definition = await readDefinition(session, signal)
    if (definition === undefined) return { lookMs: TRY_AGAIN_MS, decideMs: 0 }
    const lookAt = clock.monotonic()
    const reading = await look(session, definition, signal)
    const now = clock.monotonic()
    const restMs = restAfterLook(now - lookAt)
    const isDecided = now < decideAt && basis?.definition === definition && isSameLook(basis.reading, reading)
    if (isDecided) return nextLook(restMs, decideAt - now)
    basis = { definition, reading }
    const nextMs = decideAlone(definition, reading) ?? (await decide(session, definition, reading, signal))
    decideAt = clock.monotonic() + nextMs
    if (
      keepPlaceholders !== undefined &&
      reading !== undefined &&
      queueOwner(definition.services)?.demand?.source === 'slurm'
    ) {
      await keepPlaceholders(workerShapes({ definition, clouds: heard }, memory.shapes), signal)
    }
    return nextLook(restMs, nextMs)
  }
}

function nextLook(restMs: number, decideMs: number): NextLook {
  return { lookMs: Math.min(restMs, decideMs), decideMs }
}

function haveAllAnswered({ clouds }: ClusterDefinition, heard: ReadonlyMap<string, HeardCloud>): boolean {
  return clouds.every(({ name, agents = [] }) => agents.length === 0 || heard.has(name))
}
