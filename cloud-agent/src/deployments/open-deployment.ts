import { isSelfScaling } from '@muster/clusters/definition/scalable-services.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import type { PeerId } from '@muster/mesh/mesh.ts'
import { verifyDefinition } from '@muster/mesh/trust/definition.ts'
import { verifyDeployment } from '@muster/mesh/trust/deployment.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { openSealed } from '@muster/protocol/orders/sealed.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { ClusterDefinition, type ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import {
  ContextBundle,
  type DeployedMachines,
  type DeploymentRequest,
  type DrainedMachines,
  type Failover,
} from '@muster/protocol/wire/clusters/deployments.ts'
import type { VerifiedAmendment } from './amendment.ts'
import { DeploymentError } from './deployment-error.ts'

/** The expected signer and recipient of a deployment. */
export interface Recipient {
  readonly coordinator: PeerId
  readonly self: PeerId
  /** This agent's age secret key (`AGE-SECRET-KEY-…`). */
  readonly sealingSecret: Secret
}

/** A verified deployment: what one cluster should run in each of its clouds. */
export interface Deployment {
  readonly cluster: string
  readonly name: string
  /** ID of the account that owns the cluster. `login` is its name. */
  readonly owner: string
  readonly login: string
  /** The owner's groups that the cluster's clouds are shared with. */
  readonly groups: readonly string[]
  /** The owner's signed list of clients, if there is one. */
  readonly keyring: string | undefined
  readonly revision: number
  /** Epoch milliseconds. */
  readonly signedAt: number
  /** Whether the cluster is terminating, so that all of its machines are deleted. */
  readonly isTerminating: boolean
  readonly definition: ClusterDefinition
  readonly definitionVersion: number
  /** Drain timeouts of services that were removed from the definition. Tracked by this agent and not signed. */
  readonly removedServices?: readonly { readonly name: string; readonly drainSeconds: number }[]
  /** The signed definition, for the mesh. */
  readonly signedDefinition: string
  /** The full definition as JSON, which members fetch. */
  readonly document: string
  /** Name of this agent's cloud in the definition. */
  readonly cloud: string
  /** Desired machines per service, for all clouds. */
  readonly machines: readonly DeployedMachines[]
  /**
   * The cordoned machines, which keep running but take no new work. Some may no longer exist.
   */
  readonly drained: Readonly<DrainedMachines>
  /** The stateful machines that the owner has confirmed are to be deleted with their data. */
  readonly deleteData: readonly ClusterSlot[]
  /** Whether the owner has confirmed that all data is deleted at `endsAt`. */
  readonly deleteDataAtEnd: boolean
  /** The machines that the owner keeps powered off. */
  readonly stopped: readonly ClusterSlot[]
  /** The owner's restart requests. A machine reboots once for each later `at`. */
  readonly restarts: readonly (ClusterSlot & { readonly at: string })[]
  /** Whether the cluster is terminating because it is past its `endsAt`. Tracked by this agent and not signed. */
  readonly isExpired?: boolean
  /** Whether launches are paused. Running machines stay, and still scale down when idle. */
  readonly isPaused: boolean
  /** Names of the clouds that workers are being moved out of. */
  readonly evacuatingClouds: readonly string[]
  /** Name of the preferred cloud for new workers. */
  readonly preferredCloud?: string | undefined
  /** The decrypted contexts. Undefined if the cluster has none or is terminating. */
  readonly bundle: ContextBundle | undefined
  /**
   * The owner's latest change made with `--via`. It is already reflected in `machines`, `drained`, `isPaused`,
   * `evacuatingClouds`, `preferredCloud` and `isTerminating`.
   */
  readonly amendment: VerifiedAmendment | undefined
  /** Failovers since the coordinator signed this revision. They are already reflected in `machines`. */
  readonly failovers: readonly Failover[]
}

/** Whether the cluster autoscales its workers, from a queue or in vacuum mode. */
export function isAutoscaled({ definition }: Pick<Deployment, 'definition'>): boolean {
  return isSelfScaling(definition.services)
}

/**
 * Verifies a deployment, regardless of who delivered it, and decrypts its contexts.
 *
 * @throws {DeploymentError} {MeshError} - not signed by the coordinator; {OrderError} - not sealed to this agent
 */
export async function openDeployment(request: DeploymentRequest, recipient: Recipient): Promise<Deployment> {
  const trust = { cluster: request.cluster, coordinator: recipient.coordinator }
  const signed = await verifyDeployment(request.order, trust)
  const definition = await verifyDefinition(request.definition, trust)
  if (signed.revision !== request.revision) throw forged('its revision')
  if (definition.version !== signed.definition) throw forged('its definition version')
  if (digestText(request.document) !== definition.document) throw forged('its definition')
  const document = decodeJson(ClusterDefinition, request.document)
  if (document === undefined) throw forged('the format of its definition')
  const cloud = definition.clouds.find(({ agents }) => agents.some(({ peer }) => peer === recipient.self))
  if (cloud === undefined) throw new DeploymentError('not-ours', "The definition does not include this agent's cloud")
  const bundle = signed.isEnding ? undefined : await openBundle(request, signed.bundle, recipient)
  const missing = signed.isEnding ? undefined : missingContext(document, bundle)
  if (missing !== undefined) throw new DeploymentError('incomplete', `The context ${missing} was not sent`)
  return {
    cluster: request.cluster,
    name: definition.name,
    owner: signed.owner,
    login: signed.login,
    groups: signed.groups ?? [],
    keyring: signed.keyring,
    revision: signed.revision,
    signedAt: signed.issuedAt,
    isTerminating: signed.isEnding,
    definition: document,
    definitionVersion: definition.version,
    signedDefinition: request.definition,
    document: request.document,
    cloud: cloud.name,
    machines: signed.machines,
    drained: signed.drained ?? [],
    deleteData: [],
    deleteDataAtEnd: false,
    stopped: [],
    restarts: [],
    isPaused: signed.isPaused ?? false,
    evacuatingClouds: signed.leaving ?? [],
    preferredCloud: signed.destination,
    bundle,
    amendment: undefined,
    failovers: [],
  }
}

async function openBundle(
  { cluster, bundle: sealed }: DeploymentRequest,
  digest: string | undefined,
  { sealingSecret }: Recipient,
): Promise<ContextBundle | undefined> {
  if (digest === undefined) return undefined
  if (sealed === undefined) throw new DeploymentError('incomplete', 'The contexts were not sent')
  if (digestText(sealed) !== digest) throw forged('its context bundle')
  const bundle = decodeJson(ContextBundle, await openSealed(sealingSecret, sealed))
  if (bundle === undefined)
    throw new DeploymentError('sealed', 'The contexts are in a format that this version does not support')
  // Encryption does not authenticate the sender, so the bundle could belong to a different cluster.
  if (bundle.cluster !== cluster) throw forged('the cluster ID in its contexts')
  return bundle
}

function missingContext({ services }: ClusterDefinition, bundle: ContextBundle | undefined): string | undefined {
  const sent = new Set(bundle?.contexts.map(({ reference }) => reference))
  return services.map(({ context }) => context).find((context) => context !== undefined && !sent.has(context))
}

function forged(part: string): DeploymentError {
  return new DeploymentError(
    'forged',
    `The deployment was modified in transit: ${part} does not match what was signed`,
    {
      hint: 'Check for a proxy between this agent and the coordinator.',
    },
  )
}
