import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { type AgentAnswer, AgentQuestion } from '@muster/protocol/wire/agent-questions.ts'
import type { ClusterOrderAnswer, ClusterRequest, OrderRefusal } from '@muster/protocol/wire/cluster-orders.ts'
import { createRateLimit } from '@muster/runtime/async/token-bucket.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { type HeldAmendment, openAmendment } from '../deployments/amendment.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { Journal } from '../journal/journal.ts'
import { answerColleague, type ColleagueDeps } from './answer-colleague.ts'
import { changeWords } from './change-words.ts'
import { type CheckedOrder, checkOrder, RefusedOrder } from './check-order.ts'
import { collectCosts, collectEvents, heardKey, numberOf, viewCluster } from './cluster-view.ts'
import { colleaguesOf } from './colleagues.ts'
import type { OwnerKeyrings } from './owner-keyrings.ts'

/** Obeys the owner of clusters when he speaks with the agent itself. */
export interface OrderDesk {
  /** Answers an order, which is carried out once its answer is there. The bytes may be anybody's. */
  answer(order: Uint8Array, signal: AbortSignal): Promise<Uint8Array>
  /** Answers a member of a cluster. @throws {RefusedOrder} unless it is the agent of another cloud */
  answerColleague(cluster: string, question: Uint8Array, peer: string, signal: AbortSignal): Promise<Uint8Array>
  /** Orders that were refused, since the start. */
  refusals(): ReadonlyMap<OrderRefusal, number>
}

/** What the desk needs. */
export interface OrderDeskDeps extends ColleagueDeps {
  readonly clock: Clock
  readonly log: Log
  readonly journal: Pick<Journal, 'factOf' | 'saveFact'>
  /** PeerId of this agent. */
  readonly self: string
  readonly events: Pick<EventBook, 'ofCluster' | 'add'>
  readonly keyrings: Pick<OwnerKeyrings, 'of' | 'knows'>
}

/** Strangers must not fill the log. */
const LOG_RATE = { perSecond: 0.1, burst: 10 } as const

/** The desk, with the numbers of past orders from the journal. */
export function createOrderDesk(deps: OrderDeskDeps): OrderDesk {
  const { clock, log, deployments } = deps
  const numbers = openOrderNumbers(deps)
  const refusals = new Map<OrderRefusal, number>()
  const mayLog = createRateLimit(clock, LOG_RATE)

  const carryOut = async (order: CheckedOrder, signal: AbortSignal): Promise<ClusterOrderAnswer> => {
    const { deployment, by } = order
    const { request, number } = order.value
    numbers.use(by, number, request.type === 'amend')
    if (request.type === 'events') {
      return { type: 'events', events: await collectEvents(deployment, request.after, deps, signal) }
    }
    if (request.type === 'costs') {
      return { type: 'costs', days: await collectCosts(deployment, request.since, deps, signal) }
    }
    if (request.type === 'console') return await passConsole(deployment, request, deps, signal)
    if (request.type === 'amend') amend(deployment, by, request, deps)
    const latest = () => deployments.all().get(deployment.cluster) ?? deployment
    const view = await viewCluster(latest(), deps, signal)
    const isOutdated = await catchUp(latest(), deps, signal)
    return { type: 'view', view: isOutdated ? await viewCluster(latest(), deps, signal) : view }
  }

  const refuse = (error: unknown): ClusterOrderAnswer => {
    const refusal = refusalOf(error)
    const count = (refusals.get(refusal.code) ?? 0) + 1
    refusals.set(refusal.code, count)
    if (mayLog()) log.warn({ code: refusal.code, count, error }, 'refused an order')
    const { code, message, hint } = refusal
    return { type: 'refused', code, message, ...(hint === undefined ? {} : { hint }) }
  }

  return {
    refusals: () => refusals,
    async answer(bytes, signal) {
      const facts = {
        self: deps.self,
        keyringOf: deps.keyrings.of,
        deployments: deployments.all().values(),
        numberOf: numbers.last,
        now: clock.now(),
      }
      try {
        return encode(await carryOut(checkOrder(bytes, facts), signal))
      } catch (error) {
        signal.throwIfAborted()
        return encode(refuse(error))
      }
    },
    async answerColleague(cluster, question, peer, signal) {
      const deployment = deployments.all().get(cluster)
      const asked = decodeJson(AgentQuestion, question)
      if (
        deployment === undefined ||
        asked === undefined ||
        !colleaguesOf(deployment).some((one) => one.peer === peer)
      ) {
        throw new RefusedOrder('protocol', 'Only agents of the cluster are answered')
      }
      return encode(await answerColleague(deployment, asked, deps, signal))
    },
  }
}

/**
 * Takes a newer deployment from an agent that has told of one: the coordinator went away before it could give it to this one.
 * Without it, the owner would change what is no more.
 *
 * @returns whether there was one
 */
async function catchUp(deployment: Deployment, deps: OrderDeskDeps, signal: AbortSignal): Promise<boolean> {
  const { cluster, revision } = deployment
  for (const colleague of colleaguesOf(deployment)) {
    if ((deps.heard.get(heardKey(cluster, colleague))?.cloud.revision ?? 0) <= revision) continue
    const order = (await deps.ask(cluster, colleague, { type: 'newest' }, signal))?.order
    if (order?.cluster === cluster) await deps.deployments.accept(order, 'agent')
  }
  return deps.deployments.all().get(cluster)?.revision !== revision
}

/** @throws {RefusedOrder} protocol, agent-silent */
async function passConsole(
  deployment: Deployment,
  { cloud, question }: Extract<ClusterRequest, { readonly type: 'console' }>,
  deps: OrderDeskDeps,
  signal: AbortSignal,
): Promise<ClusterOrderAnswer> {
  const colleague = colleaguesOf(deployment).find((one) => one.cloud === cloud)
  const asked = { type: 'console', question } as const
  const told =
    cloud === deployment.cloud
      ? await answerColleague(deployment, asked, deps, signal)
      : colleague && (await deps.ask(deployment.cluster, colleague, asked, signal))
  if (told?.type !== 'console') {
    throw new RefusedOrder('agent-silent', `The agent of ${cloud} does not answer the one that was asked`)
  }
  if (told.answer === undefined) throw new RefusedOrder('protocol', 'This is not a question for a console')
  return { type: 'console', answer: told.answer }
}

/** @throws {RefusedOrder} forged, changed, ending; {DeployError} count-refused; the error of the journal */
function amend(
  before: Deployment,
  by: string,
  { amendment: signed, after }: Extract<ClusterRequest, { readonly type: 'amend' }>,
  deps: OrderDeskDeps,
): void {
  const held: HeldAmendment = openAmendment(signed)
  const { cluster, revision } = held.amendment
  if (held.by !== by || cluster !== before.cluster) throw new RefusedOrder('forged', 'The change is not of this order')
  if (before.isEnding) throw new RefusedOrder('ending', `The machines of ${before.name} are being deleted`)
  const isSeen = revision === before.revision && after === numberOf(before)
  if (!isSeen || !deps.deployments.amend(held)) {
    throw new RefusedOrder('changed', `${before.name} was changed by somebody else meanwhile`, { hint: 'Try again.' })
  }
  const latest = deps.deployments.all().get(cluster) ?? before
  const who = deps.keyrings.of(before.owner)?.clients.find(({ signing }) => signing === by)?.name ?? 'its owner'
  const at = isoTime(deps.clock.now())
  deps.events.add({ cluster, at, text: changeWords(who, before, latest), isTrouble: false })
}

function refusalOf(error: unknown): CodedError<OrderRefusal> {
  if (error instanceof RefusedOrder) return error
  if (error instanceof DeployError) {
    return new RefusedOrder('count-refused', error.message, error.hint === undefined ? {} : { hint: error.hint })
  }
  if (error instanceof CodedError) return new RefusedOrder('forged', error.message)
  // What the journal says stays here.
  const hint = 'Look at the log of the agent; its disk may be full.'
  return new RefusedOrder('unavailable', 'The agent could not store the order', { cause: error, hint })
}

const NUMBERS = 'order numbers'

/** The number of each client's last order. What changes nothing is not written down: repeated, it does no harm. */
function openOrderNumbers({ journal, keyrings }: Pick<OrderDeskDeps, 'journal' | 'keyrings'>) {
  const known = journal.factOf(NUMBERS)
  const numbers = new Map(Object.entries((known ?? {}) as Readonly<Record<string, number>>))
  return {
    last: (client: string) => numbers.get(client) ?? 0,
    use(client: string, number: number, isKept: boolean) {
      // Accounts may have any number of clients, one after the other.
      for (const former of [...numbers.keys()].filter((one) => !keyrings.knows(one))) numbers.delete(former)
      if (isKept) journal.saveFact(NUMBERS, Object.fromEntries([...numbers, [client, number]]))
      numbers.set(client, number)
    },
  }
}

function encode(answer: ClusterOrderAnswer | AgentAnswer): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(answer))
}
