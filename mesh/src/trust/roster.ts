import { MeshError } from '../mesh-error.ts'
import { checkMembership, verifyCertificate } from './certificate.ts'
import { namedMembership, newerDefinition, type SignedDefinition, verifySuccessor } from './definition.ts'
import { type Membership, type PeerId, RENEWAL_GRACE_MS, type Slot } from './membership.ts'
import { causeOf, type RefusalCause, refusal } from './refusals.ts'
import {
  addRevocations,
  currentRevocations,
  NO_REVOCATIONS,
  type RevocationLists,
  verifyRevocations,
} from './revocation.ts'

/** Maximum number of stored certificates: several times a 1000-member cluster. */
const MAX_MEMBERS = 10_000

/** Known members of a cluster, with the documents that admit them. */
export interface MemberRoster {
  /**
   * Verifies and stores a certificate.
   *
   * @param except - a peer whose certificate is verified, but not stored
   * @throws {MeshError} as `verifyCertificate`; refused - a newer generation holds its slot, or the roster is full
   */
  readonly admit: (certificate: string, now: number, except?: PeerId) => Promise<Membership>
  /**
   * Verifies a certificate that may have expired up to `RENEWAL_GRACE_MS` ago. It is not stored.
   * @throws {MeshError} as `admit`
   */
  readonly verifyLapsed: (certificate: string, now: number) => Promise<Membership>
  /** Returns the membership of a peer, checked again, or the reason why it has none. */
  readonly membershipOf: (peer: PeerId, now: number) => Membership | RefusalCause
  /** Returns the certificate of a peer; undefined for members that the definition names, as they need none. */
  readonly certificateOf: (peer: PeerId) => string | undefined
  /** Accepts a newer definition. @throws {MeshError} as `verifySuccessor`, `newerDefinition` */
  readonly acceptDefinition: (token: string, isVouched?: boolean) => SignedDefinition
  /** Accepts a newer revocation list. @throws {MeshError} as `verifyRevocations`, `addRevocations` */
  readonly acceptRevocations: (token: string) => Promise<void>
  readonly definition: () => SignedDefinition
  readonly revocations: () => RevocationLists
  /** Returns all valid members, except for those that the definition names. */
  readonly members: (now: number) => readonly Membership[]
  /** Removes members that are no longer valid. @returns the removed peers */
  readonly sweep: (now: number) => readonly PeerId[]
}

interface Entry {
  readonly member: Membership
  readonly certificate: string
}

/** Creates a roster from a verified definition. */
export function createRoster(start: SignedDefinition, maxMembers: number = MAX_MEMBERS): MemberRoster {
  let definition = start
  let revocations = NO_REVOCATIONS
  const entries = new Map<PeerId, Entry>()
  const generations = new Map<string, number>()

  const check = (member: Membership, now: number, expiredForMs = 0) => {
    checkMembership(member, { definition, revocations, now, expiredForMs })
    if (member.slot.generation < (generations.get(fencingKeyOf(member)) ?? 0)) throw superseded()
  }
  const lookup = (peer: PeerId, now: number) => {
    const named = namedMembership(definition, peer)
    if (named !== undefined) return named
    const entry = entries.get(peer)
    return entry === undefined ? 'no-certificate' : (causeAgainst(() => check(entry.member, now)) ?? entry.member)
  }
  const sweep = (now: number) => {
    const gone = [...entries.keys()].filter((peer) => typeof lookup(peer, now) === 'string')
    for (const peer of gone) entries.delete(peer)
    const keys = new Set([...entries.values()].map((entry) => fencingKeyOf(entry.member)))
    for (const key of generations.keys()) if (!keys.has(key)) generations.delete(key)
    return gone
  }

  return {
    async admit(certificate, now, except) {
      const member = await verifyCertificate(certificate, { definition, revocations, now })
      check(member, now)
      if (member.peer === except) return member
      const known = entries.get(member.peer)
      if (known !== undefined && !supersedes(member, known.member)) return member
      if (known === undefined && entries.size >= maxMembers && sweep(now).length === 0) {
        throw refusal('store-full', `The roster is full: ${maxMembers} members`)
      }
      entries.set(member.peer, { member, certificate })
      generations.set(fencingKeyOf(member), member.slot.generation)
      return member
    },
    async verifyLapsed(certificate, now) {
      const expiredForMs = RENEWAL_GRACE_MS
      const member = await verifyCertificate(certificate, { definition, revocations, now, expiredForMs })
      check(member, now, expiredForMs)
      return member
    },
    membershipOf: lookup,
    certificateOf: (peer) => entries.get(peer)?.certificate,
    acceptDefinition(token, isVouched) {
      definition = newerDefinition(definition, verifySuccessor(definition, token, isVouched))
      revocations = currentRevocations(revocations, definition)
      return definition
    },
    async acceptRevocations(token) {
      const list = await verifyRevocations(token, definition)
      revocations = addRevocations(revocations, list)
    },
    definition: () => definition,
    revocations: () => revocations,
    members: (now) => [...entries.keys()].map((peer) => lookup(peer, now)).filter((found) => typeof found !== 'string'),
    sweep,
  }
}

/**
 * Returns the key under which older generations are fenced. A cluster has one head across all clouds, so its key omits
 * the cloud.
 */
function fencingKeyOf({ role, slot }: Membership): string {
  return role === 'demand-owner' ? slot.service : slotKey(slot)
}

/** Orders two certificates of one peer. Their times are whole seconds, so the generation must decide first. */
function supersedes(member: Membership, known: Membership): boolean {
  const isSameSlot = fencingKeyOf(member) === fencingKeyOf(known)
  return (isSameSlot && member.slot.generation > known.slot.generation) || member.expiresAt > known.expiresAt
}

/** Identifies a slot, without its generation. */
export function slotKey(slot: Omit<Slot, 'generation'>): string {
  return `${slot.cloud}/${slot.service}/${slot.slot}`
}

function causeAgainst(check: () => void): RefusalCause | undefined {
  try {
    check()
  } catch (error) {
    if (error instanceof MeshError) return causeOf(error)
    throw error
  }
  return undefined
}

function superseded(): MeshError {
  return refusal('slot-superseded', 'Another member has taken the slot', {
    hint: 'The machine was considered lost and replaced; it should shut down.',
  })
}
