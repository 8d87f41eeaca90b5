import { type Static, Type } from 'typebox'
import { AccountId, Login } from '../accounts/accounts.ts'
import { MAX_CLIENTS, PartyKeys, SealingKey, StatementText } from '../accounts/keyring.ts'
import { idSchema, Timestamp } from '../common.ts'
import { SealedText } from '../machines/orders.ts'
import { ClusterAgent, ClusterId, ClusterLabel, PeerId, ProvidedPort, ServiceKind } from './clusters.ts'
import { DesiredState } from './deployments.ts'
import { OverlayNetwork } from './network.ts'
import { VmAgentRelease } from './upkeep.ts'
import { VolumeName } from './volumes.ts'

/** A co-administrator of a cluster, with their clients' keys. */
export const Administrator = Type.Object({
  accountId: AccountId,
  login: Login,
  clients: Type.Array(PartyKeys, { minItems: 1, maxItems: MAX_CLIENTS }),
})
export type Administrator = Static<typeof Administrator>

/*
 * Everything that a cluster acts on is signed by a client of its owner, or of a co-administrator. The coordinator stores
 * and relays these statements, and signs none of them.
 *
 *   keyring ──lists──► client ──signs──► deployment ──hash──► definition ──hash──► document
 *                                            └────────hash──► context bundle
 */

/** SHA-256 as lowercase hex. */
export const Digest = Type.String({ pattern: '^[0-9a-f]{64}$', description: 'a SHA-256 hash in hex' })

const Version = Type.Integer({ minimum: 1, maximum: 2 ** 31 - 1 })

/** Highest revision. Each revision reserves 1,000 generation numbers, which must fit in 31 bits. */
export const MAX_REVISION = 2_000_000
const Revision = Type.Integer({ minimum: 1, maximum: MAX_REVISION })

/** Maximum number of co-administrators per cluster. */
export const MAX_ADMINISTRATORS = 20

/** Maximum number of keyring versions in a signed definition. */
export const MAX_KEYRING_CHAIN = 64

/** Maximum length of a signed definition. */
export const MAX_DEFINITION_CHARS = 500_000

/** Maximum length of a signed deployment. */
export const MAX_DEPLOYMENT_CHARS = 1_500_000

const statementText = (maxLength: number) =>
  Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength, description: 'base64url' })

/** A cluster's co-administrators, signed by one of the owner's clients (purpose `cluster-access`). */
export const ClusterAccess = Type.Object({
  /** The owner. */
  accountId: AccountId,
  cluster: ClusterId,
  /** The `serial` of the first definition that contained this list, so that a later list always has a higher version. */
  version: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER }),
  administrators: Type.Array(Administrator, { maxItems: MAX_ADMINISTRATORS }),
  /** The cloud agents that co-administrators may deploy to. Only the owner can add a cloud. */
  agents: Type.Array(PeerId, { maxItems: 512 }),
  /** The volumes that they may attach. Only the owner can add one, because her other volumes are not theirs to read. */
  volumes: Type.Optional(Type.Array(VolumeName, { maxItems: 512 })),
})
export type ClusterAccess = Static<typeof ClusterAccess>

/** A cloud in a signed definition, with the agents that admit members there. */
export const DefinedCloud = Type.Object({ name: ClusterLabel, agents: Type.Array(ClusterAgent, { maxItems: 8 }) })
export type DefinedCloud = Static<typeof DefinedCloud>

/** The part of a service's definition that every member needs: for admission, records and health checks. */
export const DefinedService = Type.Object({
  name: ClusterLabel,
  kind: ServiceKind,
  /** Whether its members request workers. */
  ownsDemand: Type.Boolean(),
  /** Present if it has `access: public`, which lets its members be hubs of the overlay network. */
  isPublic: Type.Optional(Type.Literal(true)),
  /** The ports that its members listen on. */
  provides: Type.Optional(Type.Array(ProvidedPort, { maxItems: 8 })),
})
export type DefinedService = Static<typeof DefinedService>

/** The content of a signed definition (purpose `definition`). All rights in a cluster's mesh derive from it. */
export const DefinitionClaims = Type.Object({
  cluster: ClusterId,
  name: ClusterLabel,
  /** The stored version of the definition that was signed. It is for display only. */
  version: Version,
  /**
   * Orders a cluster's signed definitions. It is at least the signing time in epoch seconds, so that it is not issued
   * twice after the coordinator is restored from a backup.
   */
  serial: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER }),
  signedAt: Timestamp,
  /** The coordinator's key in the mesh. It may observe and relay, but neither admit nor revoke. */
  coordinator: PeerId,
  clouds: Type.Array(DefinedCloud, { maxItems: 64 }),
  services: Type.Array(DefinedService, { maxItems: 64 }),
  /** Absent if the machines use their clouds' own networks. */
  network: Type.Optional(OverlayNetwork),
  /** Absent until the first upgrade. */
  vmAgent: Type.Optional(VmAgentRelease),
  /**
   * The machines that Muster 0.4.0 has joined by hand, which are no longer admitted. New definitions have an empty list,
   * because an agent of 0.4.0 requires one, and gets its upgrade only through a definition that it accepts.
   */
  admissions: Type.Optional(Type.Array(Type.Unknown())),
  /** Hash of the full definition as JSON, which few members need. */
  document: Digest,
  /** The owner's signed `Keyring`s, oldest first. A member follows them from the version that it has pinned. */
  keyrings: Type.Array(StatementText, { minItems: 1, maxItems: MAX_KEYRING_CHAIN }),
  /** A signed `ClusterAccess`. Absent if the cluster has never had a co-administrator. */
  access: Type.Optional(statementText(200_000)),
})
export type DefinitionClaims = Static<typeof DefinitionClaims>

/** The agent that serves one cloud of a deployment. Clients compare it with what the coordinator lists for that cloud. */
export const DeployedAgent = Type.Object({
  /** Name of the cloud in the definition. */
  cloud: ClusterLabel,
  cloudId: idSchema('cld'),
  peer: PeerId,
  /** The key that the context bundle is encrypted to. */
  sealing: SealingKey,
})
export type DeployedAgent = Static<typeof DeployedAgent>

/** The content of a signed deployment (purpose `deployment`). */
export const DeploymentClaims = Type.Object({
  cluster: ClusterId,
  /** Increases with each change. Numbers may be skipped. */
  revision: Revision,
  signedAt: Timestamp,
  /** Hash of the signed definition. */
  definition: Digest,
  /** Hash of the encrypted context bundle. */
  bundle: Digest,
  /** Hash of the keys that the bundle is encrypted to, so that a client can tell when to encrypt it again. */
  sealedTo: Digest,
  agents: Type.Array(DeployedAgent, { maxItems: 64 }),
  state: DesiredState,
  /** When each user's key and each co-administrator was added, by a hash. It is for display only. */
  accessSince: Type.Optional(Type.Record(Type.String({ maxLength: 64 }), Timestamp)),
})
export type DeploymentClaims = Static<typeof DeploymentClaims>

const definitionTexts = {
  /** Signed `DefinitionClaims`. */
  definition: statementText(MAX_DEFINITION_CHARS),
  /** The full definition as JSON. */
  document: Type.String({ maxLength: 1_000_000 }),
}

/** Signed `DeploymentClaims`. */
const DeploymentText = statementText(MAX_DEPLOYMENT_CHARS)

/** A deployment as it travels between the coordinator and cloud agents, in either direction. */
export const DeploymentRequest = Type.Object({
  cluster: ClusterId,
  revision: Revision,
  deployment: DeploymentText,
  ...definitionTexts,
  /** The encrypted `ContextBundle`. It is withheld from an agent whose machines are to be deleted. */
  bundle: Type.Optional(SealedText),
  /**
   * The owner's login and groups. Nobody signs these: an agent accepts them only from its coordinator, and uses them
   * only to find the allowance that its cloud's owner has granted.
   */
  user: Type.Optional(
    Type.Object({ login: Login, groups: Type.Array(Type.String({ minLength: 1, maxLength: 400 }), { maxItems: 200 }) }),
  ),
})
export type DeploymentRequest = Static<typeof DeploymentRequest>

/** Identifies everything in a `SignedCluster`, like an ETag. */
const Base = Type.String({ maxLength: 100 })

/** `GET /clusters/{id}/signed`: the statements that the cluster runs on, for a client to verify and build on. */
export const SignedCluster = Type.Object({
  base: Base,
  /** The highest revision that the coordinator has stored or an agent has reported; 0 before the first. */
  latestRevision: Type.Integer({ minimum: 0, maximum: MAX_REVISION }),
  /** The coordinator's current key in the mesh. */
  coordinator: PeerId,
  /** Absent until the cluster is deployed. */
  definition: Type.Optional(definitionTexts.definition),
  document: Type.Optional(definitionTexts.document),
  /** The latest deployment, if it refers to this definition. */
  deployment: Type.Optional(DeploymentText),
  bundle: Type.Optional(SealedText),
})
export type SignedCluster = Static<typeof SignedCluster>

/**
 * `PUT /clusters/{id}/signed`: deploys a cluster, changes or ends its deployment, or signs the definition of
 * an ended one again. It fails with 409 `deployment-changed` unless `base` is current.
 */
export const SignedClusterChange = Type.Object({
  base: Base,
  ...definitionTexts,
  /** Required until the latest deployment has ended. */
  deployment: Type.Optional(DeploymentText),
  /** If absent, the stored bundle is kept. */
  bundle: Type.Optional(SealedText),
})
export type SignedClusterChange = Static<typeof SignedClusterChange>
