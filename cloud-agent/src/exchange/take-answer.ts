import type { AgentExchangeAnswer } from '@muster/protocol/wire/cloud-agents.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Deployments } from '../deployments/deployments.ts'
import type { Keeper } from '../keeper/keeper.ts'
import type { CloudOwner } from '../owner/cloud-owner.ts'
import type { OwnerKeyrings } from '../owner/owner-keyrings.ts'
import type { SignedUsers } from '../owner/signed-users.ts'
import { placesOf } from '../places/ledger.ts'
import type { EventBook } from './event-book.ts'

/** What answers of the coordinator change. */
export interface AnswerTargets {
  readonly deployments: Pick<Deployments, 'accept' | 'all' | 'forget'>
  readonly keeper: Pick<Keeper, 'ledger'>
  readonly events: Pick<EventBook, 'add'>
  readonly keyrings: Pick<OwnerKeyrings, 'take' | 'keepFor' | 'adopt'>
  readonly signedUsers: Pick<SignedUsers, 'take' | 'offer'> | undefined
  readonly owner: Pick<CloudOwner, 'handOver'>
  /** Why the newest deployment of a cluster was refused, by cluster. */
  readonly refusals: Map<string, string>
  readonly log: Log
  now(): number
}

/** Follows an answer. @returns whether all of it could be followed */
export async function takeAnswer(answer: AgentExchangeAnswer, targets: AnswerTargets): Promise<boolean> {
  const { deployments, keeper, events, refusals, keyrings, signedUsers } = targets
  const isOwnerKnown = followOwner(answer, targets)
  const isListRead = signedUsers?.take(answer.access) ?? true
  let isFollowed = isOwnerKnown && isListRead
  for (const order of answer.deployments) {
    const refusal = await deployments.accept(order)
    isFollowed &&= refusal === undefined
    const text = refusal === undefined ? undefined : `Change ${order.revision} was refused: ${refusal.message}`
    if (text === undefined) refusals.delete(order.cluster)
    else if (refusals.get(order.cluster) !== text) {
      refusals.set(order.cluster, text)
      events.add({ cluster: order.cluster, at: isoTime(targets.now()), text, isTrouble: true })
    }
  }
  for (const cluster of answer.ended) {
    const isLeft = placesOf(keeper.ledger(), cluster).length > 0
    // Only a signed deployment ends machines, and without one nobody would end them later.
    isFollowed &&= !isLeft
    if (!isLeft) deployments.forget(cluster)
  }
  keyrings.keepFor(new Set([...deployments.all().values()].map(({ owner }) => owner)))
  return isFollowed
}

/** Takes newer lists of clients, and another owner of the cloud. @returns false when it was not proven */
function followOwner(
  { newOwner, keyrings: newer = [] }: AgentExchangeAnswer,
  { keyrings, signedUsers, owner, log }: AnswerTargets,
): boolean {
  const handOver = () =>
    newOwner === undefined || signedUsers === undefined || owner.handOver(newOwner, { keyrings, signedUsers })
  // The client that has signed the offer may have been removed since, or be new here.
  const isDone = handOver()
  keyrings.take(newer)
  if (isDone || handOver()) return true
  log.error(
    {},
    'the coordinator names another owner of this cloud without a proof; if it is true, enroll this agent anew',
  )
  return false
}
