import { Type } from 'typebox'
import type { Trust } from './definition.ts'
import type { Identity } from './identity.ts'
import { type DocumentKind, verifyClaims } from './jws.ts'
import { refusal } from './refusals.ts'
import { ClusterId, Counter, Label, Seconds } from './schemas.ts'

/** Version of the document; others are refused. */
const DOCUMENT_VERSION = 1

const Id = Type.String({ minLength: 1, maxLength: 255 })
const Digest = Type.String({ pattern: '^[0-9a-f]{64}$' })
const Machines = Type.Object({
  service: Label,
  cloud: Label,
  count: Type.Integer({ minimum: 0, maximum: 100_000 }),
  /** Ids of flavor and image at the cloud. */
  flavor: Id,
  image: Id,
  /**
   * Set when a singleton service has failed over away from this cloud; see `clusters/src/failover/singletons.ts`.
   */
  leftIn: Type.Optional(Counter),
  isLost: Type.Optional(Type.Boolean()),
})
const Slot = Type.Object({ service: Label, cloud: Label, slot: Counter, generation: Counter })
const Claims = Type.Object({
  v: Type.Literal(DOCUMENT_VERSION),
  cluster: ClusterId,
  /** ID and login of the account that owns the cluster. Cloud agents check them against their allowed users. */
  owner: Type.String({ minLength: 1, maxLength: 40 }),
  login: Type.String({ minLength: 1, maxLength: 40 }),
  /** The owner's groups with which the cluster's clouds are shared. Omitted if empty. */
  groups: Type.Optional(Type.Array(Type.String({ minLength: 1, maxLength: 400 }), { maxItems: 200 })),
  /** Increases with each change. */
  revision: Counter,
  iat: Seconds,
  /** Version of the corresponding definition. */
  definition: Counter,
  /** Whether the cluster is being deleted, with all its machines. */
  isEnding: Type.Boolean(),
  machines: Type.Array(Machines, { maxItems: 4096 }),
  /** Machines that accept no new work but keep running until they are resumed. Omitted if empty. */
  drained: Type.Optional(Type.Array(Slot, { maxItems: 4096 })),
  /** Whether new launches are paused. Running machines are not affected. Omitted if false. */
  isPaused: Type.Optional(Type.Boolean()),
  leaving: Type.Optional(Type.Array(Label, { maxItems: 64 })),
  /** The cloud in which a queue's workers are launched first. */
  destination: Type.Optional(Label),
  /** SHA-256 in hex of the sealed contexts and secrets. */
  bundle: Type.Optional(Digest),
  /**
   * Keys that may sign orders for the owner, signed by one of the owner's clients; see
   * `protocol/src/orders/keyring.ts`.
   */
  keyring: Type.Optional(Type.String({ maxLength: 40_000 })),
})
const KIND: DocumentKind<typeof Claims> = {
  name: 'deployment',
  typ: 'muster-deployment+jwt',
  schema: Claims,
  maxBytes: 1_500_000,
  forged: 'definition-forged',
}

/** How many machines a cluster has in each cloud, signed by the coordinator. */
export interface SignedDeployment extends Omit<Type.Static<typeof Claims>, 'v' | 'iat'> {
  /** Epoch milliseconds. */
  readonly issuedAt: number
}

/** Signs a deployment with the coordinator's key. @returns the compact JWS */
export function signDeployment({ issuedAt, ...rest }: SignedDeployment, coordinator: Identity): Promise<string> {
  return coordinator.signJws({ v: DOCUMENT_VERSION, ...rest, iat: Math.floor(issuedAt / 1000) }, KIND.typ)
}

/**
 * Verifies a deployment, regardless of how it was delivered.
 *
 * @throws {MeshError} bad-signature - not signed by the coordinator; refused - for another cluster; too-large,
 * malformed
 */
export async function verifyDeployment(token: string, trust: Trust): Promise<SignedDeployment> {
  const { v: _, iat, ...claims } = await verifyClaims(KIND, token, trust.coordinator)
  if (claims.cluster !== trust.cluster) {
    throw refusal('definition-other-cluster', 'The deployment belongs to another cluster')
  }
  return { ...claims, issuedAt: iat * 1000 }
}
