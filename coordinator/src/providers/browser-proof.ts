import { createHmac, timingSafeEqual } from 'node:crypto'
import { ProviderPurpose } from '@muster/protocol/wire/accounts/providers.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { Value } from 'typebox/value'

/** The values that bind an authorization request to the browser that started it. */
export interface BrowserProof {
  readonly purpose: ProviderPurpose
  /** Returned in the provider's redirect. */
  readonly state: string
  /** Returned in the ID token. */
  readonly nonce: string
  /** The PKCE verifier, which is required to redeem the authorization code. */
  readonly verifier: string
}

/**
 * Creates the proof for a new authorization request. It is derived from the browser's secret token, so nothing needs to
 * be stored, and a redirect meant for another browser is rejected.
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

/** Rebuilds the proof from a redirect's `state`; undefined if this browser did not start the request. */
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
