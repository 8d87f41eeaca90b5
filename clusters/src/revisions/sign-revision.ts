import { digestText } from '@muster/contexts/context/digest.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import {
  type Authority,
  openTrustedDefinition,
  type SignedDefinition,
  signClusterAccess,
  signDefinition,
} from '@muster/protocol/orders/signed-definition.ts'
import { type Signer, signStatement } from '@muster/protocol/orders/statement.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { OverlayNetwork } from '@muster/protocol/wire/clusters/network.ts'
import type {
  Administrator,
  DefinedCloud,
  DefinedService,
  DeployedAgent,
  DeploymentClaims,
} from '@muster/protocol/wire/clusters/signed-clusters.ts'
import type { VmAgentRelease } from '@muster/protocol/wire/clusters/upkeep.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { signedDocumentOf } from '../definition/signed-document.ts'
import { volumeNamesOf } from '../definition/volumes.ts'

/** A definition to sign. */
export interface DefinitionInput {
  readonly cluster: string
  readonly name: string
  /** The stored version of the definition. */
  readonly version: number
  readonly definition: ClusterDefinition
  /** The coordinator's key in the mesh. */
  readonly coordinator: string
  /** The owner's newest keyring, and the signed versions that lead to it, oldest first. */
  readonly keyring: Keyring
  readonly keyrings: readonly string[]
  /** The definition that this one replaces. */
  readonly previous?: SignedDefinition | undefined
  /** The highest serial that may have been used, if it is above that of `previous`. */
  readonly lastSerial?: number | undefined
  /** The overlay; null for none. @default that of `previous` */
  readonly network?: OverlayNetwork | null | undefined
  /** @default that of `previous` */
  readonly vmAgent?: VmAgentRelease | undefined
  /** Only the owner can change them. @default those of `previous` */
  readonly administrators?: readonly Administrator[] | undefined
  /** Epoch milliseconds. */
  readonly now: number
}

/**
 * Signs a cluster's next definition. If this client signed the previous one and nothing has changed, it returns that one,
 * so that pausing or draining does not send a new definition to every member.
 *
 * @returns the signed definition, and the full document that it has the hash of
 */
export function signNextDefinition(
  input: DefinitionInput,
  signer: Signer,
): { readonly signed: SignedDefinition; readonly document: string } {
  const { cluster, name, version, definition, coordinator, previous, now } = input
  const document = signedDocumentOf(name, definition)
  const serial = Math.max(Math.floor(now / 1000), (previous?.serial ?? 0) + 1, (input.lastSerial ?? 0) + 1)
  const network = input.network === undefined ? previous?.network : (input.network ?? undefined)
  const content = {
    cluster,
    name,
    version,
    coordinator,
    clouds: definedCloudsOf(definition),
    services: definedServicesOf(definition),
    ...withoutUndefined({ network, vmAgent: input.vmAgent ?? previous?.vmAgent }),
    admissions: [],
    document: digestText(document),
  }
  const proofs = { keyrings: [...input.keyrings], ...withoutUndefined({ access: nextAccess(input, serial, signer) }) }
  const isReusable = previous?.by === signer.publicKey && previous.serial >= (input.lastSerial ?? 0)
  if (isReusable && isSameJson(network, previous.network) && isSameJson({ ...previous, ...content, proofs }, previous))
    return { signed: previous, document }
  const token = signDefinition({ ...content, ...proofs, serial, signedAt: new Date(now).toISOString() }, signer)
  return { signed: openTrustedDefinition(token), document }
}

/** The signed list of co-administrators. Each of the owner's clients signs it anew, so that it outlives the others. */
function nextAccess(input: DefinitionInput, serial: number, signer: Signer): string | undefined {
  const { cluster, keyring, previous, definition } = input
  const before = previous?.authority.access
  if (!knowsClient(keyring, signer.publicKey)) return previous?.proofs.access
  const administrators = [...(input.administrators ?? before?.administrators ?? [])]
  // Once a cluster has had a list it always has one, so that a removed co-administrator cannot present an old list.
  if (administrators.length === 0 && previous?.proofs.access === undefined) return undefined
  const agents = definition.clouds.flatMap(({ agents = [] }) => agents.map(({ peer }) => peer))
  const names = volumeNamesOf(input.name, definition)
  const granted = { administrators, agents, ...(names.length === 0 ? {} : { volumes: names }) }
  const isSame = isSameJson(
    [before?.administrators, before?.agents, before?.volumes ?? []],
    [administrators, agents, names],
  )
  if (isSame && previous?.by === signer.publicKey) return previous.proofs.access
  return signClusterAccess({ accountId: keyring.accountId, cluster, version: serial, ...granted }, signer)
}

/** A deployment to sign. */
export interface DeploymentInput extends Pick<DeploymentClaims, 'revision' | 'state' | 'sealedTo' | 'accessSince'> {
  readonly definition: SignedDefinition
  readonly agents: readonly DeployedAgent[]
  /** The encrypted context bundle. */
  readonly bundle: string
  /** Epoch milliseconds. */
  readonly now: number
}

/** Signs one revision of a deployment. @returns the statement as base64url */
export function signDeployment({ definition, bundle, agents, now, ...rest }: DeploymentInput, signer: Signer): string {
  const claims: DeploymentClaims = {
    cluster: definition.cluster,
    signedAt: new Date(now).toISOString(),
    definition: digestText(definition.token),
    bundle: digestText(bundle),
    agents: [...agents],
    ...rest,
  }
  return encodeBase64url(signStatement('deployment', claims, signer))
}

/** The keys that a cluster's bundle is encrypted to: those of its agents, and of every client that may deploy it. */
export function recipientsOf({ keyring, access }: Authority, agents: readonly DeployedAgent[]): readonly string[] {
  const parties = [...agents, ...keyring.clients, ...(access?.administrators ?? []).flatMap(({ clients }) => clients)]
  return [...new Set(parties.map(({ sealing }) => sealing))].sort()
}

/** The value of `DeploymentClaims.sealedTo` for these recipients. */
export function digestRecipients(recipients: readonly string[]): string {
  return digestText(recipients.join(' '))
}

/** A definition's clouds as members see them. */
export function definedCloudsOf({ clouds }: Pick<ClusterDefinition, 'clouds'>): DefinedCloud[] {
  return clouds.map(({ name, agents = [] }) => ({ name, agents }))
}

function definedServicesOf({ services }: ClusterDefinition): DefinedService[] {
  return services.map(({ name, kind, demand, access, provides }) => ({
    name,
    kind,
    ownsDemand: demand !== undefined,
    ...withoutUndefined({ isPublic: access === 'public' ? (true as const) : undefined, provides }),
  }))
}
