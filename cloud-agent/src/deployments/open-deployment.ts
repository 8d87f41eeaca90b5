import { isSelfScaling } from '@muster/clusters/autoscaler/scalable-services.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import type { PeerId } from '@muster/mesh/mesh.ts'
import { verifyDefinition } from '@muster/mesh/trust/definition.ts'
import { verifyDeployment } from '@muster/mesh/trust/deployment.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { openSealed } from '@muster/protocol/orders/sealed.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import {
  type DeployedMachines,
  type DeploymentOrder,
  type DrainedMachines,
  type HandOver,
  Parcel,
} from '@muster/protocol/wire/deployments.ts'
import type { HeldAmendment } from './amendment.ts'
import { DeploymentError } from './deployment-error.ts'

/** By whom a deployment must be signed, and for whom it must be. */
export interface Recipient {
  readonly coordinator: PeerId
  readonly self: PeerId
  /** `AGE-SECRET-KEY-…` of this agent. */
  readonly sealingSecret: Secret
}

/** A deployment whose signatures and contents were checked. */
export interface Deployment {
  readonly cluster: string
  readonly name: string
  /** Account that owns the cluster, and its name. */
  readonly owner: string
  readonly login: string
  /** Groups of the owner with which clouds of the cluster are shared. */
  readonly groups: readonly string[]
  /** Signed list of its clients; undefined when it had none. */
  readonly keyring: string | undefined
  readonly revision: number
  /** Epoch milliseconds. */
  readonly signedAt: number
  /** Its machines end, and nothing of it is to be left. */
  readonly isEnding: boolean
  readonly definition: ClusterDefinition
  readonly definitionVersion: number
  /** As this agent remembers them; not part of what was signed. */
  readonly removedServices?: readonly { readonly name: string; readonly drainSeconds: number }[]
  /** The signed one, for the mesh. */
  readonly signedDefinition: string
  /** The whole definition as its members fetch it. */
  readonly document: string
  /** Name of this agent's cloud in the definition. */
  readonly cloud: string
  /** In all clouds. */
  readonly machines: readonly DeployedMachines[]
  /** Those of them that take no new work and stay; some may be gone. */
  readonly drained: Readonly<DrainedMachines>
  /** No machine is started; those that run stay, and leave when they are idle. */
  readonly isPaused: boolean
  /** Names of clouds that its workers leave. */
  readonly leaving: readonly string[]
  /** Name of the cloud where they start first. */
  readonly destination?: string | undefined
  /** Undefined for a cluster without contexts, and for one that ends. */
  readonly parcel: Parcel | undefined
  /**
   * What its owner has changed since, without the coordinator: `machines`, `drained`, `isPaused`, `leaving`,
   * `destination` and `isEnding` are as it says.
   */
  readonly amendment: HeldAmendment | undefined
  /** What agents have handed over since; `machines` are as they say. */
  readonly handOvers: readonly HandOver[]
}

/** Whether its workers come and go by themselves, with a queue or without one. */
export function hasOwnScaling({ definition }: Pick<Deployment, 'definition'>): boolean {
  return isSelfScaling(definition.services)
}

/**
 * Checks a deployment, on whichever way it came, and opens its contexts.
 *
 * @throws {DeploymentError} {MeshError} - not signed by the coordinator; {OrderError} - not sealed for this agent
 */
export async function openDeployment(order: DeploymentOrder, recipient: Recipient): Promise<Deployment> {
  const trust = { cluster: order.cluster, coordinator: recipient.coordinator }
  const signed = await verifyDeployment(order.order, trust)
  const definition = await verifyDefinition(order.definition, trust)
  if (signed.revision !== order.revision) throw forged('its number')
  if (definition.version !== signed.definition) throw forged('the version of its definition')
  if (digestText(order.document) !== definition.document) throw forged('the text of its definition')
  const document = decodeJson(ClusterDefinition, order.document)
  if (document === undefined) throw forged('the form of its definition')
  const cloud = definition.clouds.find(({ agents }) => agents.some(({ peer }) => peer === recipient.self))
  if (cloud === undefined) throw new DeploymentError('not-ours', 'The definition names no cloud of this agent')
  const parcel = signed.isEnding ? undefined : await openParcel(order, signed.parcel, recipient)
  const missing = signed.isEnding ? undefined : missingContext(document, parcel)
  if (missing !== undefined) throw new DeploymentError('incomplete', `The context ${missing} was not sent`)
  return {
    cluster: order.cluster,
    name: definition.name,
    owner: signed.owner,
    login: signed.login,
    groups: signed.groups ?? [],
    keyring: signed.keyring,
    revision: signed.revision,
    signedAt: signed.issuedAt,
    isEnding: signed.isEnding,
    definition: document,
    definitionVersion: definition.version,
    signedDefinition: order.definition,
    document: order.document,
    cloud: cloud.name,
    machines: signed.machines,
    drained: signed.drained ?? [],
    isPaused: signed.isPaused ?? false,
    leaving: signed.leaving ?? [],
    destination: signed.destination,
    parcel,
    amendment: undefined,
    handOvers: [],
  }
}

async function openParcel(
  { cluster, parcel: sealed }: DeploymentOrder,
  digest: string | undefined,
  { sealingSecret }: Recipient,
): Promise<Parcel | undefined> {
  if (digest === undefined) return undefined
  if (sealed === undefined) throw new DeploymentError('incomplete', 'The contexts were not sent')
  if (digestText(sealed) !== digest) throw forged('its contexts')
  const parcel = decodeJson(Parcel, await openSealed(sealingSecret, sealed))
  if (parcel === undefined)
    throw new DeploymentError('sealed', 'The contexts have a format that this version does not know')
  // Whoever may seal could send the contexts of another cluster.
  if (parcel.cluster !== cluster) throw forged('the cluster of its contexts')
  return parcel
}

function missingContext({ services }: ClusterDefinition, parcel: Parcel | undefined): string | undefined {
  const sent = new Set(parcel?.contexts.map(({ reference }) => reference))
  return services.map(({ context }) => context).find((context) => context !== undefined && !sent.has(context))
}

function forged(what: string): DeploymentError {
  return new DeploymentError('forged', `The deployment was altered on its way: ${what} differs from what was signed`, {
    hint: 'Check for a proxy between this agent and the coordinator.',
  })
}
