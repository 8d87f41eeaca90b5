import { isOver } from '@muster/clusters/deploy/end-time.ts'
import { isSettled } from '@muster/clusters/failover/hand-overs.ts'
import { isHandOverSigned } from '@muster/mesh/trust/hand-over.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { DeploymentOrder, HandOver, MAX_HAND_OVERS } from '@muster/protocol/wire/deployments.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { Type } from 'typebox'
import type { CloudUsers } from '../agent/cloud-users.ts'
import type { Journal } from '../journal/journal.ts'
import { type HeldAmendment, isNewer, openAmendment } from './amendment.ts'
import { changedDeployment, type DeploymentChanges } from './changed-deployment.ts'
import { DeploymentError } from './deployment-error.ts'
import { type Deployment, openDeployment, type Recipient } from './open-deployment.ts'
import { RemovedServices, removedServices } from './removed-services.ts'

/** The newest deployment of each cluster, on disk. */
export interface Deployments {
  /** By cluster; as their owners have amended them. */
  all(): ReadonlyMap<string, Deployment>
  /**
   * Takes a newer one, which is on disk when this resolves, and ends the amendment of the one before. Never goes back to a
   * lower revision.
   *
   * @param from - agents of other clouds do not end a cluster: one that it leaves gets an end of its own
   * @returns why it was refused; undefined when it was taken or is known
   * @throws the error of the journal
   */
  accept(order: DeploymentOrder, from?: 'coordinator' | 'agent'): Promise<CodedError<string> | undefined>
  /** The newest one as it came, for agents that lack it. */
  orderOf(cluster: string): DeploymentOrder | undefined
  /**
   * Follows an amendment, which is on disk when this returns. Whether its signer may give orders was checked before.
   *
   * @returns whether it is followed now; false when it is for another revision, or older than the one that is followed
   * @throws {DeployError} count-refused; the error of the journal
   */
  amend(held: HeldAmendment): boolean
  /**
   * Takes a hand-over, which is on disk when this returns. Whether it counts is seen from where the machine was.
   *
   * @returns whether it is known now; false unless an agent of the cluster has signed it, and when there are too many
   * @throws the error of the journal
   */
  handOver(cluster: string, handOver: HandOver): boolean
  /**
   * Ends clusters whose time is over, as their definitions say, until they are deployed again. Also while the coordinator is
   * away: machines that nobody wants any more cost money.
   *
   * @param now - epoch milliseconds
   * @returns those that end just now
   */
  endOverdue(now: number): readonly Deployment[]
  /** The cluster has ended and nothing of it is left. */
  forget(cluster: string): void
  /** Those that were refused, since the start. */
  refusals(): number
}

/** What deployments need. */
export interface DeploymentsDeps {
  readonly journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>
  readonly recipient: Recipient
  readonly users: Pick<CloudUsers, 'refusalOf'>
  readonly log: Log
  /** One was taken, amended or forgotten. */
  onChange(cluster: string): void
}

const HandOvers = Type.Array(HandOver)
const FACT = 'deployment '
const AMENDMENT = 'amendment '
const HAND_OVERS = 'hand-overs '
const REMOVED = 'removed-services '

/** The deployments in the journal, each checked again. */
export async function openDeployments(deps: DeploymentsDeps): Promise<Deployments> {
  const { journal, recipient, log } = deps
  /** As the coordinator has signed them. */
  const signed = new Map<string, Deployment>()
  const followed = new Map<string, Deployment>()
  let refusals = 0
  const hold = (deployment: Deployment, changes: DeploymentChanges) => {
    const changed = changedDeployment(deployment, changes)
    signed.set(deployment.cluster, deployment)
    followed.set(deployment.cluster, changed)
  }
  const handOversOf = (cluster: string) => followed.get(cluster)?.handOvers ?? []
  const stored = (name: string) => decodeJson(DeploymentOrder, JSON.stringify(journal.factOf(name) ?? null))
  for (const name of journal.factNames(FACT)) {
    const order = stored(name)
    const opened = order === undefined ? undefined : await open(order, recipient)
    if (opened !== undefined && !(opened instanceof CodedError))
      hold(withStoredRemoved(opened, deps), storedChanges(opened, deps))
    else log.error({ name, error: opened }, 'a stored deployment cannot be used; its machines stay as they are')
  }

  /** A cluster that is here can always be changed: what its owner may still start is a matter of limits. */
  const openAllowed = async (order: DeploymentOrder) => {
    const opened = await open(order, recipient)
    if (opened instanceof CodedError || opened.isEnding || signed.has(opened.cluster)) return opened
    const refusal = deps.users.refusalOf(opened)
    return refusal === undefined ? opened : new DeploymentError('not-allowed', refusal)
  }

  return {
    all: () => followed,
    orderOf: (cluster) => stored(FACT + cluster),
    async accept(order, from = 'coordinator') {
      const revisionOf = () => signed.get(order.cluster)?.revision ?? 0
      if (order.revision <= revisionOf()) return undefined
      const opened = await openAllowed(order)
      if (opened instanceof CodedError) {
        refusals += 1
        log.error({ cluster: order.cluster, revision: order.revision, error: opened }, 'refused a deployment')
        return opened
      }
      // Another one may have come while this one was checked.
      if (opened.revision <= revisionOf() || (opened.isEnding && from === 'agent')) return undefined
      const removed = removedServices(signed.get(opened.cluster), opened.definition.services)
      // First: once the former definition is overwritten, nothing else knows of them.
      journal.saveFact(REMOVED + opened.cluster, removed)
      journal.saveFact(FACT + opened.cluster, order)
      const handOvers = handOversOf(opened.cluster).filter((one) => !isSettled(opened.machines, one))
      hold({ ...opened, removedServices: removed }, { amendment: undefined, handOvers })
      journal.removeFact(AMENDMENT + opened.cluster)
      log.info({ cluster: opened.cluster, revision: opened.revision }, 'following a deployment')
      deps.onChange(opened.cluster)
      return undefined
    },
    amend(held) {
      const { cluster, revision, number } = held.amendment
      const deployment = signed.get(cluster)
      if (deployment?.revision !== revision || !isNewer(held, followed.get(cluster)?.amendment)) return false
      const changes = { amendment: held, handOvers: handOversOf(cluster) }
      // Whether it can be followed is seen before it is written down.
      changedDeployment(deployment, changes)
      journal.saveFact(AMENDMENT + cluster, held.signed)
      hold(deployment, changes)
      log.info({ cluster, revision, amendment: number }, 'following a change that the owner has ordered')
      deps.onChange(cluster)
      return true
    },
    handOver(cluster, handOver) {
      const deployment = signed.get(cluster)
      const known = handOversOf(cluster)
      const isKnown = known.some(({ signature }) => signature === handOver.signature)
      if (deployment === undefined || !isOfAgent(deployment, handOver)) return false
      if (isKnown || isSettled(deployment.machines, handOver)) return true
      if (known.length >= MAX_HAND_OVERS) return false
      const handOvers = [...known, handOver]
      journal.saveFact(HAND_OVERS + cluster, handOvers)
      hold(deployment, { amendment: followed.get(cluster)?.amendment, handOvers })
      log.info({ cluster, service: handOver.service, cloud: handOver.cloud }, 'following a hand-over')
      deps.onChange(cluster)
      return true
    },
    endOverdue(now) {
      const overdue = [...followed.values()].filter(({ isEnding, definition }) => !isEnding && isOver(definition, now))
      for (const deployment of overdue) {
        followed.set(deployment.cluster, { ...deployment, isEnding: true })
        deps.onChange(deployment.cluster)
      }
      return overdue
    },
    forget(cluster) {
      journal.removeFact(FACT + cluster)
      journal.removeFact(AMENDMENT + cluster)
      journal.removeFact(HAND_OVERS + cluster)
      journal.removeFact(REMOVED + cluster)
      signed.delete(cluster)
      if (followed.delete(cluster)) deps.onChange(cluster)
    },
    refusals: () => refusals,
  }
}

function isOfAgent({ cluster, definition }: Deployment, handOver: HandOver): boolean {
  const isAgent = definition.clouds.some(({ agents = [] }) => agents.some(({ peer }) => peer === handOver.by))
  return isAgent && isHandOverSigned(cluster, handOver)
}

function withStoredRemoved(deployment: Deployment, { journal }: DeploymentsDeps): Deployment {
  const stored = JSON.stringify(journal.factOf(REMOVED + deployment.cluster) ?? [])
  return { ...deployment, removedServices: decodeJson(RemovedServices, stored) ?? [] }
}

/** What the journal has for a deployment: the amendment of this revision, and hand-overs that it does not know. */
function storedChanges(deployment: Deployment, { journal, log }: DeploymentsDeps): DeploymentChanges {
  const { cluster, revision, machines } = deployment
  const known = decodeJson(HandOvers, JSON.stringify(journal.factOf(HAND_OVERS + cluster) ?? [])) ?? []
  const handOvers = known.filter((one) => !isSettled(machines, one))
  const amended = journal.factOf(AMENDMENT + cluster)
  if (typeof amended !== 'string') return { amendment: undefined, handOvers }
  try {
    const amendment = openAmendment(amended)
    if (amendment.amendment.revision !== revision) return { amendment: undefined, handOvers }
    changedDeployment(deployment, { amendment, handOvers })
    return { amendment, handOvers }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    log.error({ cluster, error }, 'a stored change of the owner cannot be used')
    return { amendment: undefined, handOvers }
  }
}

async function open(order: DeploymentOrder, recipient: Recipient): Promise<Deployment | CodedError<string>> {
  try {
    return await openDeployment(order, recipient)
  } catch (error) {
    if (error instanceof CodedError) return error
    throw error
  }
}
