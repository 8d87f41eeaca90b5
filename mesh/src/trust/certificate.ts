import { Type } from 'typebox'
import { mayAdmit, roleOf, type SignedDefinition } from './definition.ts'
import type { Identity } from './identity.ts'
import { type DocumentKind, readClaims, verifySignature } from './jws.ts'
import { CERTIFICATE_TTL_MS, MAX_CLOCK_SKEW_MS, type Membership, type PeerId, RENEWAL_GRACE_MS } from './membership.ts'
import { refusal } from './refusals.ts'
import { isRevoked, type RevocationLists } from './revocation.ts'
import { ClusterId, Counter, Label, PeerIdText, ROLES, Seconds } from './schemas.ts'

const CERTIFICATE_VERSION = 1
/** Maximum size of a certificate. A typical one has about 600 characters. */
export const MAX_CERTIFICATE_BYTES = 2048

export const Claims = Type.Object({
  v: Type.Literal(CERTIFICATE_VERSION),
  iss: PeerIdText,
  sub: PeerIdText,
  aud: ClusterId,
  iat: Seconds,
  exp: Seconds,
  role: Type.Enum([...ROLES]),
  slot: Type.Object({ service: Label, cloud: Label, slot: Counter, generation: Counter }),
})
const KIND: DocumentKind<typeof Claims> = {
  name: 'membership certificate',
  typ: 'muster-member+jwt',
  schema: Claims,
  maxBytes: MAX_CERTIFICATE_BYTES,
  forged: 'certificate-forged',
}

/** Documents and time that a certificate is checked against. */
export interface CertificateContext {
  readonly definition: SignedDefinition
  readonly revocations: RevocationLists
  /** Epoch milliseconds. */
  readonly now: number
  /** Also accepts certificates that expired up to this many milliseconds ago; for renewal only. @default 0 */
  readonly expiredForMs?: number
  /** Also accepts an issuer that the definition does not name, such as an agent's former key; for renewal only. */
  readonly isIssuerIgnored?: boolean
}

/** Signs a certificate. Times are truncated to whole seconds. @param ttlMs - at most 24 h, which is the default */
export function issueCertificate(
  member: Omit<Membership, 'issuer' | 'issuedAt' | 'expiresAt'>,
  issuer: Identity,
  options: { readonly now: number; readonly ttlMs?: number },
): Promise<string> {
  const iat = Math.floor(options.now / 1000)
  const exp = iat + Math.floor((options.ttlMs ?? CERTIFICATE_TTL_MS) / 1000)
  const { cluster, peer, role, slot } = member
  return issuer.signJws(
    { v: CERTIFICATE_VERSION, iss: issuer.peer, sub: peer, aud: cluster, iat, exp, role, slot },
    KIND.typ,
  )
}

/**
 * Verifies a certificate with the whole chain: owner → definition → issuer → member.
 *
 * @throws {MeshError} bad-certificate - forged, of another cluster or issuer, expired, revoked
 * @throws {MeshError} wrong-role - the definition gives its service another role
 * @throws {MeshError} too-large, malformed
 */
export async function verifyCertificate(token: string, context: CertificateContext): Promise<Membership> {
  // The certificate itself names its issuer, so it is parsed before its signature can be verified.
  const member = membershipOf(readClaims(KIND, token))
  await verifySignature(KIND, token, checkIssuer(member, context))
  checkMembership(member, context)
  return member
}

/**
 * Checks what may change during the lifetime of a certificate: definition, revocations, time. Cheap enough for each
 * use.
 *
 * @throws {MeshError} bad-certificate, wrong-role - as `verifyCertificate`
 */
export function checkMembership(member: Membership, context: CertificateContext): void {
  checkIssuer(member, context)
  const role = roleOf(context.definition, member.slot.service)
  if (role !== member.role) {
    throw refusal('wrong-role', `The certificate gives ${member.slot.service} the role ${member.role}`, {
      hint: 'The definition assigns it a different role, or no longer has this service.',
    })
  }
  checkTime(member, context)
  if (isRevoked(context.revocations, member)) {
    throw refusal('certificate-revoked', 'The certificate was revoked')
  }
}

function checkIssuer(member: Membership, { definition, isIssuerIgnored }: CertificateContext): PeerId {
  if (member.cluster !== definition.cluster) {
    throw refusal('certificate-other-cluster', 'The certificate belongs to another cluster')
  }
  if (isIssuerIgnored !== true && !mayAdmit(definition, member.issuer, member.slot.cloud)) {
    throw refusal('issuer-unknown', `The issuer of the certificate may not admit members in ${member.slot.cloud}`)
  }
  return member.issuer
}

/** Verifies a certificate that is to be renewed, and so may have expired. @throws as `verifyCertificate` */
export async function verifyForRenewal(
  token: string,
  context: Omit<CertificateContext, 'expiredForMs'>,
): Promise<Membership> {
  const member = await verifyCertificate(token, { ...context, expiredForMs: Number.POSITIVE_INFINITY })
  if (member.role === 'worker') checkTime(member, { ...context, expiredForMs: RENEWAL_GRACE_MS })
  return member
}

function checkTime(member: Membership, { now, expiredForMs = 0 }: CertificateContext): void {
  if (member.expiresAt - member.issuedAt > CERTIFICATE_TTL_MS || member.expiresAt <= member.issuedAt) {
    throw refusal('certificate-too-long', 'The certificate is valid for more than 24 hours, or ends before it begins')
  }
  if (member.issuedAt > now + MAX_CLOCK_SKEW_MS) {
    throw refusal('certificate-not-yet-valid', 'The certificate is not valid yet', {
      hint: 'Check the clocks of both machines.',
    })
  }
  if (member.expiresAt + MAX_CLOCK_SKEW_MS + expiredForMs <= now) {
    throw refusal('certificate-expired', 'The certificate has expired', {
      hint: 'The member will renew its certificate once it can reach its cloud agent.',
    })
  }
}

function membershipOf(claims: Type.Static<typeof Claims>): Membership {
  return {
    cluster: claims.aud,
    peer: claims.sub,
    role: claims.role,
    slot: claims.slot,
    issuer: claims.iss,
    issuedAt: claims.iat * 1000,
    expiresAt: claims.exp * 1000,
  }
}
