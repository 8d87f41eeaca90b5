import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import { CodedError } from '../errors/coded-error.ts'
import { Keyring } from '../wire/accounts/keyring.ts'
import { ClusterAccess, DefinitionClaims, MAX_DEFINITION_CHARS } from '../wire/clusters/signed-clusters.ts'
import { applyKeyrings, keyringFingerprint, knowsClient } from './keyring.ts'
import { OrderError } from './order-error.ts'
import { readCheckedStatement, readStatement, type Signer, signStatement } from './statement.ts'

/** Who may sign for a cluster: its owner's clients and its co-administrators. */
export interface Authority {
  /** The owner's newest verified keyring. */
  readonly keyring: Keyring
  /** Undefined if the cluster has no list of co-administrators that a current client has signed. */
  readonly access: ClusterAccess | undefined
}

/** A definition whose signature has been verified. */
export interface SignedDefinition extends Omit<DefinitionClaims, 'keyrings' | 'access'> {
  /** Signing key of the client. */
  readonly by: string
  readonly authority: Authority
  /** The signed keyrings and access list, which the next definition carries on. */
  readonly proofs: Pick<DefinitionClaims, 'keyrings' | 'access'>
  /** The statement as base64url, to be passed on unchanged. */
  readonly token: string
}

/** What a verifier already knows about a cluster. */
export interface DefinitionTrust {
  readonly cluster: string
  /** The newest keyring of the owner that the verifier trusts, or the `keyringFingerprint` of one that it has pinned. */
  readonly owner: Keyring | string
  /** Version of the newest `ClusterAccess` that the verifier has seen. Co-administrators on older lists are refused. */
  readonly accessVersion?: number | undefined
}

/** Signs a definition. @returns the statement as base64url */
export function signDefinition(claims: DefinitionClaims, signer: Signer): string {
  return encodeBase64url(signStatement('definition', claims, signer))
}

/** Signs a list of co-administrators. @returns the statement as base64url */
export function signClusterAccess(access: ClusterAccess, signer: Signer): string {
  return encodeBase64url(signStatement('cluster-access', access, signer))
}

/**
 * Verifies that a current client of the owner, or of a co-administrator, signed a definition for this cluster. The caller
 * compares `serial` with that of the definition it already has.
 *
 * @throws {OrderError} forged - altered, or for another cluster; unknown-client - the signer is not authorized;
 * protocol, too-large
 */
export function verifyDefinition(token: string, trust: DefinitionTrust): SignedDefinition {
  const { by, claims, chain } = readDefinition(token)
  if (claims.cluster !== trust.cluster) throw new OrderError('forged', 'The definition belongs to another cluster')
  const pinned = typeof trust.owner === 'string' ? findPinned(chain, trust.owner) : trust.owner
  const head = chain.at(-1)
  if (pinned === undefined || head?.accountId !== pinned.accountId) throw unknownSigner()
  const known = applyKeyrings(pinned, claims.keyrings.map(decodeBase64url))
  if (knowsClient(known, by)) {
    // This client could have signed any keyring, so its signature also bridges versions that are missing from the chain.
    return withAuthority(token, by, claims, head.version > known.version ? head : known)
  }
  const definition = withAuthority(token, by, claims, known)
  const { access } = definition.authority
  const isHeadGenuine = head.version < known.version || keyringFingerprint(head) === keyringFingerprint(known)
  const isListCurrent = access !== undefined && access.version >= (trust.accessVersion ?? 0)
  if (!isListCurrent || !isHeadGenuine || !mayDeploy(definition.authority, by)) throw unknownSigner()
  if (claims.clouds.some(({ agents }) => agents.some(({ peer }) => !access.agents.includes(peer)))) {
    throw new OrderError('unknown-client', 'Only the owner of a cluster can add a cloud or change its agent', {
      hint: 'Ask the owner to deploy this change.',
    })
  }
  return definition
}

/**
 * Verifies a definition against the newest keyring that it contains. This proves nothing about its origin, so use it only
 * for a definition that was verified before it was stored, or to trust an owner on first use.
 *
 * @throws as `verifyDefinition`
 */
export function openTrustedDefinition(token: string): SignedDefinition {
  const { by, claims, chain } = readDefinition(token)
  const head = chain.at(-1)
  if (head === undefined) throw unknownSigner()
  const definition = withAuthority(token, by, claims, head)
  if (!mayDeploy(definition.authority, by)) throw unknownSigner()
  return definition
}

/** The trust with which the definitions after this one are verified. */
export function trustAfter({ cluster, authority }: SignedDefinition): DefinitionTrust {
  return { cluster, owner: authority.keyring, accessVersion: authority.access?.version }
}

/** The newest keyring in a definition's chain. New members pin its fingerprint. */
export function chainHeadOf({ proofs }: Pick<SignedDefinition, 'proofs'>): Keyring {
  return readCheckedStatement('keyring', Keyring, decodeBase64url(proofs.keyrings.at(-1) ?? ''))
}

/** Whether a client may sign deployments and orders for a cluster. */
export function mayDeploy({ keyring, access }: Authority, signingKey: string): boolean {
  const administrators = access?.administrators ?? []
  return (
    knowsClient(keyring, signingKey) ||
    administrators.some(({ clients }) => clients.some(({ signing }) => signing === signingKey))
  )
}

/** A definition's authority under a newer keyring of its owner. */
export function authorityUnder(definition: SignedDefinition, keyring: Keyring | undefined): Authority {
  if (keyring === undefined || keyring === definition.authority.keyring) return definition.authority
  return { keyring, access: readAccess(definition.proofs.access, definition.cluster, keyring) }
}

function readDefinition(token: string) {
  if (token.length > MAX_DEFINITION_CHARS) throw new OrderError('too-large', 'The signed definition is too large')
  const { by, value: claims } = readStatement('definition', DefinitionClaims, decodeToken(token))
  // The keyrings are only parsed here. `applyKeyrings` verifies those that it follows.
  const chain = claims.keyrings.map((text) => readCheckedStatement('keyring', Keyring, decodeToken(text)))
  return { by, claims, chain }
}

function withAuthority(token: string, by: string, claims: DefinitionClaims, keyring: Keyring): SignedDefinition {
  const { keyrings, access, ...content } = claims
  const authority = { keyring, access: readAccess(access, claims.cluster, keyring) }
  return { ...content, by, authority, proofs: { keyrings, ...(access === undefined ? {} : { access }) }, token }
}

/** Undefined unless a client in the keyring signed the list for this cluster. */
function readAccess(text: string | undefined, cluster: string, keyring: Keyring): ClusterAccess | undefined {
  if (text === undefined) return undefined
  const { by, value } = readStatement('cluster-access', ClusterAccess, decodeToken(text))
  return value.cluster === cluster && value.accountId === keyring.accountId && knowsClient(keyring, by)
    ? value
    : undefined
}

function findPinned(chain: readonly Keyring[], fingerprint: string): Keyring | undefined {
  return chain.findLast((keyring) => keyringFingerprint(keyring) === fingerprint)
}

/** Decodes a statement from base64url. @throws {OrderError} protocol */
export function decodeToken(text: string): Uint8Array {
  try {
    return decodeBase64url(text)
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause
    throw new OrderError('protocol', 'A signed statement is not valid base64url', { cause })
  }
}

function unknownSigner(): OrderError {
  return new OrderError('unknown-client', 'It was not signed by a current client of the owner or a co-administrator', {
    hint: 'Deploy again from a browser or CLI that "muster device list" shows as trusted.',
  })
}
