import { createHmac, timingSafeEqual } from 'node:crypto'
import { ProviderPurpose } from '@muster/protocol/wire/providers.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { Value } from 'typebox/value'

/** Values that tie a request at a provider to the browser that makes it. */
export interface BrowserProof {
  readonly purpose: ProviderPurpose
  /** Comes back with the reply. */
  readonly state: string
  /** Comes back inside the ID token. */
  readonly nonce: string
  /** The provider takes the code of the reply with this value only (PKCE). */
  readonly verifier: string
}

/**
 * Makes the proof for a new request. All of it follows from the browser's own token, which nobody else has: so nothing has to
 * be stored, and a reply that was made for another browser is of no use here.
 */
export function proveBrowser(
  browserToken: string,
  provider: string,
  purpose: ProviderPurpose,
  random: Random,
): BrowserProof {
  const label = `${purpose}.${Buffer.from(random.bytes(16)).toString('base64url')}`
  return proofOf(browserToken, provider, purpose, label)
}

/** The proof for the request that a reply belongs to; undefined when this browser has not made it. */
export function recognizeBrowser(
  browserToken: string | undefined,
  provider: string,
  state: string,
): BrowserProof | undefined {
  const [purpose, random] = state.split('.')
  if (browserToken === undefined || !Value.Check(ProviderPurpose, purpose)) return undefined
  const proof = proofOf(browserToken, provider, purpose, `${purpose}.${random}`)
  const [given, right] = [Buffer.from(state), Buffer.from(proof.state)]
  return given.length === right.length && timingSafeEqual(given, right) ? proof : undefined
}

function proofOf(browserToken: string, provider: string, purpose: ProviderPurpose, label: string): BrowserProof {
  const derive = (use: string) =>
    createHmac('sha256', browserToken).update(`${use}\n${provider}\n${label}`).digest('base64url')
  return { purpose, state: `${label}.${derive('state')}`, nonce: derive('nonce'), verifier: derive('verifier') }
}
