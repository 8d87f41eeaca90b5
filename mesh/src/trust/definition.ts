import { ServiceKind, ServiceProbe } from '@muster/protocol/wire/clusters/clusters.ts'
import { Type } from 'typebox'
import type { Identity } from './identity.ts'
import { type DocumentKind, verifyClaims } from './jws.ts'
import type { Membership, PeerId, Role } from './membership.ts'
import { refusal } from './refusals.ts'
import { ClusterId, Counter, Label, MAX_LABEL_CHARS, PeerIdText, Seconds } from './schemas.ts'

/** Version of the document; others are refused. */
const DOCUMENT_VERSION = 1
/** Service names that are reserved for the slots of agents and the coordinator. */
const RESERVED_NAMES: readonly string[] = ['cloud-agent', 'coordinator']

const Address = Type.String({ minLength: 1, maxLength: 256, pattern: '^[^\\s\\u0000-\\u001f]+$' })
const Cloud = Type.Object({
  name: Label,
  /** Empty for a cloud whose machines were authorized one by one; the coordinator admits them. */
  agents: Type.Array(Type.Object({ peer: PeerIdText, addresses: Type.Array(Address, { maxItems: 8 }) }), {
    maxItems: 8,
  }),
})
const ProvidedPort = Type.Object({
  name: Label,
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  probe: Type.Optional(ServiceProbe),
})
const Service = Type.Object({
  name: Label,
  kind: ServiceKind,
  /** Whether its members request workers. */
  ownsDemand: Type.Boolean(),
  /** Ports on which its members listen; left out for a service that others do not use. */
  provides: Type.Optional(Type.Array(ProvidedPort, { maxItems: 8 })),
})
const Claims = Type.Object({
  v: Type.Literal(DOCUMENT_VERSION),
  cluster: ClusterId,
  name: Type.String({ minLength: 1, maxLength: MAX_LABEL_CHARS }),
  version: Counter,
  iat: Seconds,
  clouds: Type.Array(Cloud, { maxItems: 64 }),
  services: Type.Array(Service, { maxItems: 64 }),
  /** SHA-256 in hex of the whole definition as JSON, which few members need: see `DEFINITION_PROTOCOL`. */
  document: Type.Optional(Type.String({ pattern: '^[0-9a-f]{64}$' })),
})
const KIND: DocumentKind<typeof Claims> = {
  name: 'cluster definition',
  typ: 'muster-definition+jwt',
  schema: Claims,
  maxBytes: 256 * 1024,
  forged: 'definition-forged',
}

/** A cloud of a cluster, with the agents that admit members there. */
export type DefinedCloud = Type.Static<typeof Cloud>
/** A port that a service provides, with its health check. */
export type DefinedPort = Type.Static<typeof ProvidedPort>
/** The part of a service's definition that members need: for admission, records and health checks. */
export type DefinedService = Type.Static<typeof Service>

/** A cluster's definition, signed by the coordinator. All other rights in the mesh derive from it. */
export interface SignedDefinition {
  readonly cluster: string
  readonly name: string
  /** Increases with each new definition. */
  readonly version: number
  /** Epoch milliseconds. */
  readonly issuedAt: number
  readonly coordinator: PeerId
  readonly clouds: readonly DefinedCloud[]
  readonly services: readonly DefinedService[]
  readonly document?: string
  /** The compact JWS, to be passed on unchanged. */
  readonly token: string
}

/** Content of a definition, without what the signature adds. */
export type DefinitionContent = Omit<SignedDefinition, 'coordinator' | 'token'>

/**
 * Signs a definition with the coordinator's key.
 *
 * @throws {MeshError} malformed - a duplicate name or peer, or a reserved name
 */
export async function signDefinition(content: DefinitionContent, coordinator: Identity): Promise<SignedDefinition> {
  const { issuedAt, ...rest } = content
  const token = await coordinator.signJws({ v: DOCUMENT_VERSION, ...rest, iat: Math.floor(issuedAt / 1000) }, KIND.typ)
  return verifyDefinition(token, { cluster: content.cluster, coordinator: coordinator.peer })
}

/** The root of trust that a member gets with its user-data. */
export interface Trust {
  readonly cluster: string
  readonly coordinator: PeerId
}

/**
 * Verifies a definition received from any peer.
 *
 * @throws {MeshError} bad-signature - not signed by the coordinator
 * @throws {MeshError} refused - of another cluster
 * @throws {MeshError} too-large, malformed
 */
export async function verifyDefinition(token: string, trust: Trust): Promise<SignedDefinition> {
  const { v: _, iat, ...claims } = await verifyClaims(KIND, token, trust.coordinator)
  if (claims.cluster !== trust.cluster) {
    throw refusal('definition-other-cluster', 'The definition belongs to another cluster', {
      hint: 'Compare the cluster id in the [muster] section with the one the coordinator shows.',
    })
  }
  const agents = claims.clouds.flatMap((cloud) => cloud.agents.map((agent) => agent.peer))
  assertUnique(claims.clouds.map((cloud) => cloud.name))
  assertUnique([...claims.services.map((service) => service.name), ...RESERVED_NAMES])
  assertUnique([...agents, trust.coordinator])
  for (const service of claims.services) assertUnique((service.provides ?? []).map((port) => port.name))
  return { ...claims, issuedAt: iat * 1000, coordinator: trust.coordinator, token }
}

/**
 * Returns `incoming` unless it is older, so that all members converge on the highest version.
 *
 * @throws {MeshError} stale-record - `incoming` is older
 * @throws {MeshError} bad-certificate - the coordinator's key signed different content with the same version
 */
export function newerDefinition(current: SignedDefinition, incoming: SignedDefinition): SignedDefinition {
  if (incoming.version < current.version)
    throw refusal('definition-stale', 'The definition is older than the current one')
  if (incoming.version === current.version && incoming.token !== current.token) {
    throw refusal('definition-conflict', `Two different definitions have version ${incoming.version}`, {
      hint: 'Save the definition again, and check whether a second coordinator uses the same key.',
    })
  }
  return incoming
}

/** Returns the role of a service's members, or undefined if the definition has no such service. */
export function roleOf(definition: SignedDefinition, service: string): Role | undefined {
  const defined = definition.services.find((each) => each.name === service)
  if (defined === undefined) return undefined
  if (defined.kind === 'scalable') return 'worker'
  return defined.ownsDemand ? 'demand-owner' : 'fixed'
}

/** Whether `issuer` may sign certificates for members in `cloud`: the coordinator and the cloud's agents may. */
export function mayAdmit(definition: SignedDefinition, issuer: PeerId, cloud: string): boolean {
  const defined = definition.clouds.find((each) => each.name === cloud)
  if (defined === undefined) return false
  return issuer === definition.coordinator || defined.agents.some((agent) => agent.peer === issuer)
}

/**
 * Returns the membership of a peer that the definition itself names, without a certificate. It is valid until there is
 * a newer definition.
 */
export function namedMembership(definition: SignedDefinition, peer: PeerId): Membership | undefined {
  const { cluster, coordinator, issuedAt } = definition
  const shared = { cluster, peer, issuer: coordinator, issuedAt, expiresAt: Number.MAX_SAFE_INTEGER }
  if (peer === coordinator) {
    return { ...shared, role: 'coordinator', slot: { service: 'coordinator', cloud: '', slot: 0, generation: 0 } }
  }
  for (const cloud of definition.clouds) {
    const index = cloud.agents.findIndex((agent) => agent.peer === peer)
    if (index < 0) continue
    return {
      ...shared,
      role: 'cloud-agent',
      slot: { service: 'cloud-agent', cloud: cloud.name, slot: index, generation: 0 },
    }
  }
  return undefined
}

function assertUnique(names: readonly string[]): void {
  if (new Set(names).size !== names.length) {
    throw refusal('malformed', 'The definition has a duplicate name or PeerId, or a reserved name')
  }
}
