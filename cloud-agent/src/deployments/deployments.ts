import { isPastEndTime } from '@muster/clusters/deploy/end-time.ts'
import { requireNumbersInRange } from '@muster/clusters/revisions/number-limits.ts'
import { verifyDeployment } from '@muster/clusters/revisions/verify-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { verifyDefinition as verifyMeshDefinition } from '@muster/mesh/trust/definition.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import {
  type Authority,
  authorityUnder,
  chainHeadOf,
  openTrustedDefinition,
  type SignedDefinition,
  verifyDefinition,
} from '@muster/protocol/orders/signed-definition.ts'
import { DeploymentRequest } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { OwnerKeyrings } from '../access/owner-keyrings.ts'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { DeploymentError } from './deployment-error.ts'
import { findEnded, predatesDeletion, recordEnded } from './ended-clusters.ts'
import { type Deployment, openDeployment, type Recipient } from './open-deployment.ts'
import { RemovedServices, removedServices } from './removed-services.ts'

/** Persistent store of each cluster's latest deployment. Nothing gets in unless the cluster's owner has signed it. */
export interface Deployments {
  /** The deployments in effect, by cluster ID. */
  all(): ReadonlyMap<string, Deployment>
  /** Who may sign for a cluster, under the newest known keyring of its owner. Undefined if the cluster is unknown. */
  authorityOf(cluster: string): Authority | undefined
  /**
   * Verifies and persists a newer deployment.
   *
   * @param from - only the coordinator is believed about the owner's login and groups
   * @returns the reason for rejection, or undefined if it was accepted or is already in effect
   * @throws if the journal cannot be written
   */
  accept(request: DeploymentRequest, from?: 'coordinator' | 'agent'): Promise<CodedError<string> | undefined>
  /** The latest deployment as it was signed, for peer agents and for a coordinator that has lost it. */
  rawRequestOf(cluster: string): DeploymentRequest | undefined
  /**
   * Marks clusters that are past their `endsAt` as terminating, until they are deployed again. This works without the
   * coordinator, because leftover machines cost money.
   *
   * @param now - epoch milliseconds
   * @returns the deployments that expired in this call
   */
  terminateExpired(now: number): readonly Deployment[]
  /** Terminates a cluster in this cloud until its next revision. @throws if the journal cannot be written */
  end(cluster: string): void
  /** Deletes everything stored for a cluster that has fully terminated, except the fact that it has. */
  forget(cluster: string): void
}

/** Dependencies of `openDeployments`. */
export interface DeploymentsDeps {
  readonly journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>
  readonly recipient: Recipient
  readonly keyrings: Pick<OwnerKeyrings, 'of' | 'advance'>
  /** Access control: returns why a new cluster's owner may not use this cloud, or undefined if access is allowed. */
  readonly users: { whyAccessDenied(deployment: Deployment): string | undefined }
  readonly clock: Pick<Clock, 'now'>
  readonly log: Log
  /** Called when a deployment is accepted, changed or deleted. */
  onChange(cluster: string): void
}

/** A revision as it was signed. */
interface SignedRevision {
  readonly deployment: Deployment
  readonly definition: SignedDefinition
}

const DEPLOYMENTS = defineEntries('deployment', DeploymentRequest)
/** The revision that removed this cloud from the cluster. The one before it is kept too: see `dismiss`. */
const FAREWELLS = defineEntries('farewell', DeploymentRequest)
/** The digest of the revision that was ended on this host. */
const ENDED_HERE = defineEntries('ended-here', Type.String())
const REMOVED_SERVICES = defineEntries('removed-services', RemovedServices)

/** Loads the deployments from the journal and checks their signatures again. */
export async function openDeployments(deps: DeploymentsDeps): Promise<Deployments> {
  const { journal, recipient, keyrings, log } = deps
  const signed = new Map<string, SignedRevision>()
  const effective = new Map<string, Deployment>()
  const store = (revision: SignedRevision) => {
    const { deployment } = revision
    const isEndedHere = ENDED_HERE.get(journal, deployment.cluster) === deployment.digest
    signed.set(deployment.cluster, revision)
    effective.set(deployment.cluster, isEndedHere ? { ...asEnded(deployment), isDismissed: true } : deployment)
  }
  const authorityOf = (cluster: string) => {
    const { definition, deployment } = signed.get(cluster) ?? {}
    return definition && deployment && authorityUnder(definition, keyrings.of(deployment.owner))
  }

  /**
   * Opens a request that was accepted earlier. It is not checked against the current keyring: a cluster keeps running
   * when the client that deployed it is removed.
   */
  const reopen = async (request: DeploymentRequest | undefined): Promise<SignedRevision> => {
    if (request === undefined) throw new DeploymentError('incomplete', 'It is in an unknown format')
    const definition = openTrustedDefinition(request.definition)
    return { definition, deployment: await openDeployment(request, definition, recipient) }
  }

  for (const name of DEPLOYMENTS.ids(journal)) {
    const loaded = await attempt(async () => {
      const last = await reopen(DEPLOYMENTS.get(journal, name))
      const farewell = FAREWELLS.get(journal, last.deployment.cluster)
      const isDismissed = farewell !== undefined && farewell.revision > last.deployment.revision
      return isDismissed ? dismiss(last, await reopen(farewell)) : last
    })
    if (loaded instanceof CodedError) {
      log.error({ name, error: loaded }, 'a stored deployment is invalid; leaving its machines unchanged')
      continue
    }
    const deployment = withRemovedServices(withoutReplay(loaded.deployment, journal), deps)
    store({ ...loaded, deployment })
  }

  /** Verifies a request against its owner's keyring. An account's first keyring is trusted on first use. */
  const verify = async (request: DeploymentRequest): Promise<SignedRevision> => {
    const { cluster } = request
    const claimed = openTrustedDefinition(request.definition)
    const current = signed.get(cluster)
    const owner = current?.deployment.owner ?? claimed.authority.keyring.accountId
    const accessVersion = Math.max(
      current?.definition.authority.access?.version ?? 0,
      findEnded(journal, owner, cluster)?.accessVersion ?? 0,
    )
    const keyring = keyrings.of(owner) ?? current?.definition.authority.keyring ?? claimed.authority.keyring
    const definition = verifyDefinition(request.definition, { cluster, owner: keyring, accessVersion })
    // New machines pin the keyring that the definition ends in, so a co-administrator must not substitute one.
    if (current !== undefined && !knowsClient(definition.authority.keyring, definition.by)) {
      verifyMeshDefinition(request.definition, { cluster, owner: chainHeadOf(current.definition), accessVersion })
    }
    requireNumbersInRange(definition, verifyDeployment(definition, request.deployment), deps.clock.now())
    return { definition, deployment: await openDeployment(request, definition, recipient) }
  }

  /** @returns why a verified revision cannot follow the current one, if it cannot */
  const findObjection = ({ deployment, definition }: SignedRevision): DeploymentError | undefined => {
    const current = signed.get(deployment.cluster)
    if (current === undefined) {
      // An existing cluster can always be changed, and the limits decide what it may launch.
      const reason = deployment.isTerminating ? undefined : deps.users.whyAccessDenied(deployment)
      return reason === undefined ? undefined : new DeploymentError('not-allowed', reason)
    }
    if (deployment.owner !== current.deployment.owner) return new DeploymentError('forged', 'It has another owner')
    const isOlder =
      deployment.revision <= current.deployment.revision ||
      (definition.serial <= current.definition.serial && definition.token !== current.definition.token) ||
      predatesDeletion(journal, deployment, true)
    if (!isOlder) return undefined
    return new DeploymentError(
      'replayed',
      `It is not newer than revision ${current.deployment.revision}, which is in effect`,
    )
  }

  const persist = (request: DeploymentRequest, next: SignedRevision) => {
    const { cluster } = request
    const current = signed.get(cluster)
    keyrings.advance(next.definition.authority.keyring)
    if (current?.deployment.signedDefinition !== undefined && next.deployment.signedDefinition === undefined) {
      FAREWELLS.set(journal, cluster, request)
      store(dismiss(current, next))
    } else {
      const removed = removedServices(current?.deployment, next.deployment.definition.services)
      // Save the removed services first: they cannot be recovered once the previous definition is overwritten.
      REMOVED_SERVICES.set(journal, cluster, removed)
      DEPLOYMENTS.set(journal, cluster, request)
      store({ ...next, deployment: { ...next.deployment, removedServices: removed } })
      FAREWELLS.delete(journal, cluster)
    }
    ENDED_HERE.delete(journal, cluster)
  }

  const reject = ({ cluster, revision }: DeploymentRequest, error: CodedError<string>) => {
    log.error({ cluster, revision, error }, 'rejected a deployment')
    return error
  }

  return {
    all: () => effective,
    authorityOf,
    rawRequestOf(cluster) {
      const { user: _user, ...request } = FAREWELLS.get(journal, cluster) ?? DEPLOYMENTS.get(journal, cluster) ?? {}
      return 'cluster' in request ? request : undefined
    },
    async accept(received, from = 'coordinator') {
      const { user, ...texts } = received
      const { cluster } = texts
      const isInEffect = () => signed.get(cluster)?.deployment.digest === digestText(texts.deployment)
      if (isInEffect()) return undefined
      const trustedUser = from === 'coordinator' ? user : DEPLOYMENTS.get(journal, cluster)?.user
      const request = { ...texts, ...withoutUndefined({ user: trustedUser }) }
      const verified = await attempt(() => verify(request))
      if (verified instanceof CodedError) return reject(request, verified)
      // The same revision may have arrived from someone else during verification.
      if (isInEffect()) return undefined
      const isReplay = !signed.has(cluster) && predatesDeletion(journal, verified.deployment, false)
      const next = isReplay ? { ...verified, deployment: asEnded(verified.deployment) } : verified
      const objection = findObjection(next)
      if (objection !== undefined) return reject(request, objection)
      persist(request, next)
      deps.onChange(cluster)
      if (isReplay && !verified.deployment.isTerminating) {
        return reject(request, new DeploymentError('replayed', 'It was signed before the cluster was deleted'))
      }
      log.info({ cluster, revision: request.revision }, 'applied a deployment')
      return undefined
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
    end(cluster) {
      const current = signed.get(cluster)
      if (current === undefined) return
      ENDED_HERE.set(journal, cluster, current.deployment.digest)
      store(current)
      log.info({ cluster }, 'the cluster was ended on this host')
      deps.onChange(cluster)
    },
    forget(cluster) {
      const current = signed.get(cluster)
      if (current !== undefined) recordEnded(journal, current.deployment, current.definition.authority.access?.version)
      for (const entries of [DEPLOYMENTS, FAREWELLS, ENDED_HERE, REMOVED_SERVICES]) {
        entries.delete(journal, cluster)
      }
      signed.delete(cluster)
      if (effective.delete(cluster)) deps.onChange(cluster)
    },
  }
}

/**
 * Applies a revision that no longer lists this agent. The machines here are drained and deleted according to the last
 * definition that did.
 */
function dismiss(last: SignedRevision, farewell: SignedRevision): SignedRevision {
  const { revision, digest, signedAt, deleteData } = farewell.deployment
  return {
    ...farewell,
    deployment: { ...asEnded(last.deployment), revision, digest, signedAt, deleteData, isDismissed: true },
  }
}

/**
 * A replayed deployment of a deleted cluster is kept as one that has ended. The agent then reports that, which is how a
 * coordinator that was restored from a backup learns of the deletion.
 */
function withoutReplay(deployment: Deployment, journal: DeploymentsDeps['journal']): Deployment {
  return predatesDeletion(journal, deployment, true) ? asEnded(deployment) : deployment
}

function asEnded(deployment: Deployment): Deployment {
  return { ...deployment, isTerminating: true, bundle: undefined }
}

function withRemovedServices(deployment: Deployment, { journal }: DeploymentsDeps): Deployment {
  return { ...deployment, removedServices: REMOVED_SERVICES.get(journal, deployment.cluster) ?? [] }
}

/** Returns an operational error instead of throwing it. */
async function attempt<T>(work: () => Promise<T>): Promise<T | CodedError<string>> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof CodedError) return error
    throw error
  }
}
