import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import type { AgentAnswer, AgentQuestion } from '@muster/protocol/wire/agent-questions.ts'
import type { RoomFor } from '../clusters/homeless.ts'
import { openAmendment } from '../deployments/amendment.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { Ledger } from '../places/ledger.ts'
import { numberOf, ownCloud, ownCosts, ownEvents, type ViewSources } from './cluster-view.ts'
import type { OwnerKeyrings } from './owner-keyrings.ts'
import { whetherLeft } from './whether-left.ts'

/** What answers to agents of other clouds need. */
export interface ColleagueDeps extends ViewSources {
  readonly keyrings: Pick<OwnerKeyrings, 'of'>
  readonly deployments: Pick<Deployments, 'all' | 'amend' | 'accept' | 'orderOf' | 'handOver'>
  ledger(): Pick<Ledger, 'places' | 'former'>
  /** Whether this cloud would take the one machine of a service from another one. */
  roomFor(deployment: Deployment, service: string): RoomFor
  /** Answers a signed question for a console of this cloud; undefined when it is none. */
  answerConsole(question: string, signal: AbortSignal): Promise<string | undefined>
}

/** Answers the agent of another cloud, which was recognized before. */
export async function answerColleague(
  deployment: Deployment,
  question: AgentQuestion,
  deps: ColleagueDeps,
  signal: AbortSignal,
): Promise<AgentAnswer> {
  const { cluster } = deployment
  const latest = () => deps.deployments.all().get(cluster) ?? deployment
  switch (question.type) {
    case 'report':
      return { type: 'report', cloud: ownCloud(deployment, deps), amendment: numberOf(deployment) }
    case 'events':
      return { type: 'events', events: ownEvents(deployment, question.after, deps) }
    case 'costs':
      return { type: 'costs', days: ownCosts(deployment, question.since, deps) }
    case 'console': {
      const answer = await deps.answerConsole(question.question, signal)
      return { type: 'console', ...(answer === undefined ? {} : { answer }) }
    }
    case 'amendment': {
      const held = openAmendment(question.signed)
      const isOurs = held.amendment.cluster === cluster && knowsClient(deps.keyrings.of(deployment.owner), held.by)
      if (isOurs) deps.deployments.amend(held)
      const { amendment, revision } = latest()
      return { type: 'amendment', isFollowed: amendment?.signed === held.signed, revision }
    }
    case 'newest': {
      const order = deps.deployments.orderOf(cluster)
      return { type: 'newest', ...(order === undefined ? {} : { order }) }
    }
    case 'left':
      return whetherLeft(latest(), question, deps.ledger())
    case 'room': {
      const isFollowed = latest().revision >= question.revision
      const room = isFollowed ? deps.roomFor(latest(), question.service) : 'none'
      return { type: 'room', isFollowed, hasRoom: room === 'free', canMakeRoom: room === 'after-workers' }
    }
    case 'hand-over':
      return { type: 'hand-over', isFollowed: deps.deployments.handOver(cluster, question.handOver) }
    case 'deployment':
      if (question.order.cluster === cluster) await deps.deployments.accept(question.order, 'agent')
      return { type: 'deployment', revision: latest().revision }
  }
}
