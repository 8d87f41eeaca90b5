import { Type } from 'typebox'
import { namedMembership, type SignedDefinition } from './definition.ts'
import type { Identity } from './identity.ts'
import { type DocumentKind, readClaims, verifySignature } from './jws.ts'
import type { Membership, PeerId } from './membership.ts'
import { refusal } from './refusals.ts'
import { ClusterId, Counter, PeerIdText, Seconds } from './schemas.ts'

const LIST_VERSION = 1
/** Maximum number of peers per list. */
export const MAX_REVOKED = 5000
const MAX_LIST_BYTES = 512 * 1024

export const Claims = Type.Object({
  v: Type.Literal(LIST_VERSION),
  iss: PeerIdText,
  aud: ClusterId,
  version: Counter,
  iat: Seconds,
  peers: Type.Array(PeerIdText, { maxItems: MAX_REVOKED }),
})
const KIND: DocumentKind<typeof Claims> = {
  name: 'revocation list',
  typ: 'muster-revocations+jwt',
  schema: Claims,
  maxBytes: MAX_LIST_BYTES,
  forged: 'revocations-forged',
}

/** The peers that an issuer has revoked. Each version contains all of them. */
export interface RevocationList {
  readonly issuer: PeerId
  /** Increases with each list; lower versions are refused. */
  readonly version: number
  readonly peers: ReadonlySet<PeerId>
  /** The compact JWS, to be passed on unchanged. */
  readonly token: string
}

/** The newest list of each issuer. */
export type RevocationLists = ReadonlyMap<PeerId, RevocationList>

/** No list yet. */
export const NO_REVOCATIONS: RevocationLists = new Map()

/** Signs a list. @throws {MeshError} malformed - more than `MAX_REVOKED` peers */
export async function signRevocations(
  content: {
    readonly cluster: string
    readonly version: number
    readonly now: number
    readonly peers: readonly PeerId[]
  },
  issuer: Identity,
): Promise<string> {
  if (content.peers.length > MAX_REVOKED) throw refusal('malformed', `At most ${MAX_REVOKED} peers can be revoked`)
  const { cluster, version, now, peers } = content
  const iat = Math.floor(now / 1000)
  return issuer.signJws({ v: LIST_VERSION, iss: issuer.peer, aud: cluster, version, iat, peers }, KIND.typ)
}

/**
 * Verifies a list received from any peer.
 *
 * @throws {MeshError} bad-signature, bad-certificate - not signed by the coordinator or an agent of this cluster
 * @throws {MeshError} too-large, malformed
 */
export async function verifyRevocations(
  token: string,
  definition: Pick<SignedDefinition, 'cluster' | 'coordinator' | 'clouds'>,
): Promise<RevocationList> {
  const claims = readClaims(KIND, token)
  const { iss } = claims
  if (namedMembership(definition, iss) === undefined) {
    throw refusal('issuer-unknown', 'The signer of the revocation list is not an issuer of this cluster')
  }
  await verifySignature(KIND, token, iss)
  if (claims.aud !== definition.cluster) {
    throw refusal('certificate-other-cluster', 'The revocation list belongs to another cluster')
  }
  return { issuer: claims.iss, version: claims.version, peers: new Set(claims.peers), token }
}

/**
 * Adds a revocation list. Each issuer's highest version wins, regardless of arrival order.
 *
 * @throws {MeshError} stale-record - the same or a newer version from this issuer is already known
 */
export function addRevocations(lists: RevocationLists, list: RevocationList): RevocationLists {
  const known = lists.get(list.issuer)
  if (known !== undefined && known.version >= list.version) {
    throw refusal('revocations-stale', 'The revocation list is not newer than the current one')
  }
  return new Map(lists).set(list.issuer, list)
}

/** Drops the lists of issuers that a definition no longer names, which other members would refuse. */
export function currentRevocations(lists: RevocationLists, definition: SignedDefinition): RevocationLists {
  return new Map([...lists].filter(([issuer]) => namedMembership(definition, issuer) !== undefined))
}

/**
 * Whether the issuer of a membership has revoked it. Nobody else can: a revocation is permanent and carries no signature
 * of the owner, so the coordinator could otherwise cut off a head and have its workers replaced.
 */
export function isRevoked(lists: RevocationLists, member: Membership): boolean {
  return lists.get(member.issuer)?.peers.has(member.peer) === true
}
