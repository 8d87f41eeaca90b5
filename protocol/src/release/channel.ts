import { CompactSign, compactVerify, decodeProtectedHeader, importJWK } from 'jose'
import { Value } from 'typebox/value'
import { encodeJson, parseJson } from '../encoding/json.ts'
import { MAX_CHANNEL_CHARS, Release } from '../wire/releases/release-manifest.ts'
import { ReleaseError } from './release-error.ts'
import type { ReleaseKey } from './release-keys.ts'

/** The JWS `typ` header. It keeps other documents signed by the same key from being accepted as a channel. */
export const RELEASE_TYP = 'muster-release'

/** Keys that may sign a channel. */
export interface ChannelTrust {
  readonly keys: readonly ReleaseKey[]
  /** The requested channel. */
  readonly channel: string
}

/** A verified release. */
export interface SignedRelease {
  readonly release: Release
  /** The key that signed it. */
  readonly key: ReleaseKey
}

/**
 * Verifies a channel against the pinned keys and returns its release. Does not check whether the release is newer than
 * another.
 *
 * @param token - a compact JWS (EdDSA) as served
 * @throws {ReleaseError} too-large, malformed, unknown-key, wrong-channel
 */
export async function openChannel(token: string, { keys, channel }: ChannelTrust): Promise<SignedRelease> {
  if (token.length > MAX_CHANNEL_CHARS) {
    throw new ReleaseError(
      'too-large',
      `the channel has ${token.length} characters, but the limit is ${MAX_CHANNEL_CHARS}`,
    )
  }
  const compact = token.trim()
  const named = namedKey(compact)
  for (const key of keys) {
    if (key !== named) continue
    const payload = await verifiedPayload(compact, key)
    if (payload === undefined) break
    return { release: decodeRelease(payload, channel), key }
  }
  throw new ReleaseError('unknown-key', `the channel is not signed by a pinned key (its key id is ${named})`, {
    hint: 'If the publisher has rotated the key, add the new one to the pinned keys. Otherwise the release is forged.',
    details: { key: named },
  })
}

/** Private key of a publisher, as a JWK: 32 bytes each in base64url. */
export interface ReleaseSigner {
  readonly kty: 'OKP'
  readonly crv: 'Ed25519'
  /** The public half. */
  readonly x: ReleaseKey
  readonly d: string
}

/** Signs a release. @returns the compact JWS to serve as the channel */
export async function sealChannel(release: Release, signer: ReleaseSigner): Promise<string> {
  const payload = encodeJson(release)
  const header = { alg: 'EdDSA', typ: RELEASE_TYP, kid: signer.x }
  return new CompactSign(payload).setProtectedHeader(header).sign(await importJWK({ ...signer }, 'EdDSA'))
}

/** The key id from the header. Only that key is tried. */
function namedKey(token: string): string {
  try {
    const { typ, kid } = decodeProtectedHeader(token)
    if (typ === RELEASE_TYP && typeof kid === 'string' && /^[\w-]{43}$/.test(kid)) return kid
  } catch (cause) {
    throw malformed('it is not a compact JWS', cause)
  }
  throw malformed(`its header type is not ${RELEASE_TYP}`)
}

async function verifiedPayload(token: string, key: ReleaseKey): Promise<Uint8Array | undefined> {
  try {
    const jwk = { kty: 'OKP', crv: 'Ed25519', alg: 'EdDSA', x: key }
    return (await compactVerify(token, jwk, { algorithms: ['EdDSA'] })).payload
  } catch {
    // Any failure means that this key did not sign it.
    return undefined
  }
}

function decodeRelease(payload: Uint8Array, channel: string): Release {
  const claims = parseJson(payload)
  if (claims === undefined) throw malformed('its payload is not JSON')
  if (!Value.Check(Release, claims)) {
    const where = Value.Errors(Release, claims)[0]?.instancePath
    throw malformed(`${where === undefined || where === '' ? 'its payload' : where} is not valid`)
  }
  if (Number.isNaN(Date.parse(claims.publishedAt))) throw malformed('publishedAt is not a valid time')
  if (claims.channel !== channel) {
    throw new ReleaseError(
      'wrong-channel',
      `requested channel ${channel}, but this one was signed as ${claims.channel}`,
      {
        hint: 'The server has mixed up its files, or is passing one channel off as another.',
      },
    )
  }
  // Drop fields that later versions may have added.
  return Value.Clean(Release, claims) as Release
}

function malformed(what: string, cause?: unknown): ReleaseError {
  return new ReleaseError('malformed', `this version cannot read the channel: ${what}`, {
    cause,
    hint: 'Check the address, and whether a proxy is responding instead of the server.',
  })
}
