import { isPastEndTime } from '@muster/clusters/deploy/end-time.ts'
import { isFailoverSettled } from '@muster/clusters/failover/failovers.ts'
import { isFailoverSigned } from '@muster/mesh/trust/failover.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { DeploymentRequest, Failover, MAX_FAILOVERS } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import { isNewer, openAmendment, type VerifiedAmendment } from './amendment.ts'
import { DeploymentError } from './deployment-error.ts'
import { type DeploymentChanges, effectiveDeployment } from './effective-deployment.ts'
import { type Deployment, openDeployment, type Recipient } from './open-deployment.ts'
import { RemovedServices, removedServices } from './removed-services.ts'

/** Persistent store of each cluster's latest deployment. */
export interface Deployments {
  /** The deployments in effect, including amendments and failovers, by cluster ID. */
  all(): ReadonlyMap<string, Deployment>
  /**
   * Verifies and persists a newer deployment, and discards the previous amendment. Lower revisions are ignored.
   *
   * @param from - a terminating deployment is ignored if it comes from a peer agent, because it may apply to that
   * agent's cloud only
   * @returns the reason for rejection, or undefined if it was accepted or already known
   * @throws if the journal cannot be written
   */
  accept(request: DeploymentRequest, from?: 'coordinator' | 'agent'): Promise<CodedError<string> | undefined>
  /** The latest deployment as it was received, for forwarding to peer agents. */
  rawRequestOf(cluster: string): DeploymentRequest | undefined
  /**
   * Persists and applies an amendment. The caller must already have authorized its signer.
   *
   * @returns false if it is for a different revision, or not newer than the current amendment
   * @throws {DeployError} count-refused; also if the journal cannot be written
   */
  amend(verified: VerifiedAmendment): boolean
  /**
   * Persists a failover. It takes effect only if the singleton was assigned to the signer's cloud.
   *
   * @returns false if no agent of the cluster signed it, or too many failovers are stored
   * @throws if the journal cannot be written
   */
  failover(cluster: string, failover: Failover): boolean
  /**
   * Marks clusters that are past their `endsAt` as terminating, until they are deployed again. This works without the
   * coordinator, because leftover machines cost money.
   *
   * @param now - epoch milliseconds
   * @returns the deployments that expired in this call
   */
  terminateExpired(now: number): readonly Deployment[]
  /** Deletes everything stored for a cluster that has fully terminated. */
  forget(cluster: string): void
  /** Number of deployments rejected since the agent started. */
  rejectionCount(): number
}

/** Dependencies of `openDeployments`. */
export interface DeploymentsDeps {
  readonly journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>
  readonly recipient: Recipient
  /** Access control: returns why a new cluster's owner may not use this cloud, or undefined if access is allowed. */
  readonly users: { whyAccessDenied(deployment: Deployment): string | undefined }
  readonly log: Log
  /** Called when a deployment is accepted, changed or deleted. */
  onChange(cluster: string): void
}

const Failovers = Type.Array(Failover)
const DEPLOYMENT_PREFIX = 'deployment '
const AMENDMENT_PREFIX = 'amendment '
const FAILOVERS_PREFIX = 'failovers '
const REMOVED_SERVICES_PREFIX = 'removed-services '

/** Loads the deployments from the journal and verifies each one again. */
export async function openDeployments(deps: DeploymentsDeps): Promise<Deployments> {
  const { journal, recipient, log } = deps
  /** The deployments as signed by the coordinator. */
  const signed = new Map<string, Deployment>()
  const effective = new Map<string, Deployment>()
  let rejectionCount = 0
  const store = (deployment: Deployment, changes: DeploymentChanges) => {
    const updatedDeployment = effectiveDeployment(deployment, changes)
    signed.set(deployment.cluster, deployment)
    effective.set(deployment.cluster, updatedDeployment)
  }
  const failoversOf = (cluster: string) => effective.get(cluster)?.failovers ?? []
  const stored = (name: string) => decodeJson(DeploymentRequest, JSON.stringify(journal.getEntry(name) ?? null))
  for (const name of journal.entryKeys(DEPLOYMENT_PREFIX)) {
    const request = stored(name)
    const opened = request === undefined ? undefined : await tryOpen(request, recipient)
    if (opened !== undefined && !(opened instanceof CodedError))
      store(withRemovedServices(opened, deps), storedChanges(opened, deps))
    else log.error({ name, error: opened }, 'a stored deployment is invalid; leaving its machines unchanged')
  }

  /**
   * Access is checked only for new clusters. An existing cluster can always be changed, and the limits decide what it
   * may launch.
   */
  const openAllowed = async (request: DeploymentRequest) => {
    const opened = await tryOpen(request, recipient)
    if (opened instanceof CodedError || opened.isTerminating || signed.has(opened.cluster)) return opened
    const denialReason = deps.users.whyAccessDenied(opened)
    return denialReason === undefined ? opened : new DeploymentError('not-allowed', denialReason)
  }

  return {
    all: () => effective,
    rawRequestOf: (cluster) => stored(DEPLOYMENT_PREFIX + cluster),
    async accept(request, from = 'coordinator') {
      const revisionOf = () => signed.get(request.cluster)?.revision ?? 0
      if (request.revision <= revisionOf()) return undefined
      const opened = await openAllowed(request)
      if (opened instanceof CodedError) {
        rejectionCount += 1
        log.error({ cluster: request.cluster, revision: request.revision, error: opened }, 'rejected a deployment')
        return opened
      }
      // A newer revision may have arrived during verification.
      if (opened.revision <= revisionOf() || (opened.isTerminating && from === 'agent')) return undefined
      const removed = removedServices(signed.get(opened.cluster), opened.definition.services)
      // Save the removed services first: they cannot be recovered once the previous definition is overwritten.
      journal.setEntry(REMOVED_SERVICES_PREFIX + opened.cluster, removed)
      journal.setEntry(DEPLOYMENT_PREFIX + opened.cluster, request)
      const failovers = failoversOf(opened.cluster).filter((item) => !isFailoverSettled(opened.machines, item))
      store({ ...opened, removedServices: removed }, { amendment: undefined, failovers })
      journal.deleteEntry(AMENDMENT_PREFIX + opened.cluster)
      log.info({ cluster: opened.cluster, revision: opened.revision }, 'applied a deployment')
      deps.onChange(opened.cluster)
      return undefined
    },
    amend(verified) {
      const { cluster, revision, number } = verified.content
      const deployment = signed.get(cluster)
      if (deployment?.revision !== revision || !isNewer(verified, effective.get(cluster)?.amendment)) return false
      const changes = { amendment: verified, failovers: failoversOf(cluster) }
      // Dry run, so that an invalid amendment throws before it is persisted.
      effectiveDeployment(deployment, changes)
      journal.setEntry(AMENDMENT_PREFIX + cluster, verified.signed)
      store(deployment, changes)
      log.info({ cluster, revision, amendment: number }, 'applied a change made with --via')
      deps.onChange(cluster)
      return true
    },
    failover(cluster, failover) {
      const deployment = signed.get(cluster)
      const storedFailovers = failoversOf(cluster)
      const isKnown = storedFailovers.some(({ signature }) => signature === failover.signature)
      if (deployment === undefined || !isSignedByClusterAgent(deployment, failover)) return false
      if (isKnown || isFailoverSettled(deployment.machines, failover)) return true
      if (storedFailovers.length >= MAX_FAILOVERS) return false
      const failovers = [...storedFailovers, failover]
      journal.setEntry(FAILOVERS_PREFIX + cluster, failovers)
      store(deployment, { amendment: effective.get(cluster)?.amendment, failovers })
      log.info({ cluster, service: failover.service, cloud: failover.cloud }, 'applied a failover')
      deps.onChange(cluster)
      return true
    },
    terminateExpired(now) {
      const overdue = [...effective.values()].filter(
        ({ isTerminating, definition }) => !isTerminating && isPastEndTime(definition, now),
      )
      for (const deployment of overdue) {
        effective.set(deployment.cluster, { ...deployment, isTerminating: true, isExpired: true })
        deps.onChange(deployment.cluster)
      }
      return overdue
    },
    forget(cluster) {
      journal.deleteEntry(DEPLOYMENT_PREFIX + cluster)
      journal.deleteEntry(AMENDMENT_PREFIX + cluster)
      journal.deleteEntry(FAILOVERS_PREFIX + cluster)
      journal.deleteEntry(REMOVED_SERVICES_PREFIX + cluster)
      signed.delete(cluster)
      if (effective.delete(cluster)) deps.onChange(cluster)
    },
    rejectionCount: () => rejectionCount,
  }
}

function isSignedByClusterAgent({ cluster, definition }: Deployment, failover: Failover): boolean {
  const isAgent = definition.clouds.some(({ agents = [] }) => agents.some(({ peer }) => peer === failover.by))
  return isAgent && isFailoverSigned(cluster, failover)
}

function withRemovedServices(deployment: Deployment, { journal }: DeploymentsDeps): Deployment {
  const stored = JSON.stringify(journal.getEntry(REMOVED_SERVICES_PREFIX + deployment.cluster) ?? [])
  return { ...deployment, removedServices: decodeJson(RemovedServices, stored) ?? [] }
}

/** Loads the stored amendment for this revision, and the failovers that the deployment does not include yet. */
function storedChanges(deployment: Deployment, { journal, log }: DeploymentsDeps): DeploymentChanges {
  const { cluster, revision, machines } = deployment
  const storedFailovers =
    decodeJson(Failovers, JSON.stringify(journal.getEntry(FAILOVERS_PREFIX + cluster) ?? [])) ?? []
  const failovers = storedFailovers.filter((item) => !isFailoverSettled(machines, item))
  const amended = journal.getEntry(AMENDMENT_PREFIX + cluster)
  if (typeof amended !== 'string') return { amendment: undefined, failovers }
  try {
    const amendment = openAmendment(amended)
    if (amendment.content.revision !== revision) return { amendment: undefined, failovers }
    effectiveDeployment(deployment, { amendment, failovers })
    return { amendment, failovers }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    log.error({ cluster, error }, 'ignoring an invalid stored --via change')
    return { amendment: undefined, failovers }
  }
}

async function tryOpen(request: DeploymentRequest, recipient: Recipient): Promise<Deployment | CodedError<string>> {
  try {
    return await openDeployment(request, recipient)
  } catch (error) {
    if (error instanceof CodedError) return error
    throw error
  }
}
