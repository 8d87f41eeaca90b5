import { randomBytes } from 'node:crypto'
import { Secret } from '@muster/protocol/secret.ts'
import { gatewayInName, resourceName } from '../../cloud/gateway-names.ts'
import { type OpennebulaClient, readUser } from './opennebula-client.ts'
import { BAD_PARAMETER, NOT_AUTHORIZED, WRONG_STATE } from './opennebula-error.ts'
import { numberAt, textAt, type XmlElement } from './xml.ts'

/** A login token of the user. It has no name, but the client chooses its text, which so carries the gateway's ID. */
export interface LoginToken {
  readonly text: Secret
  readonly gateway: string | undefined
  /** Epoch milliseconds; infinite if it never expires. */
  readonly expiresAt: number
  /** The ID of the only group whose rights it has, or -1 for all of the user's groups. */
  readonly group: number
}

/** Lifetimes for `one.user.login`. */
const FOREVER = -1
const REVOKE = 0
const ALL_GROUPS = -1
/** `LoginTokenPool::MAX_TOKENS`. */
const MAX_TOKENS = 10
/** The authentication drivers whose tokens last one day at most, in the default `oned.conf`. */
const LIMITED_DRIVERS = ['ldap', 'saml']

/** Lists the tokens in the result of `one.user.info`. */
export function tokensOf(user: XmlElement): readonly LoginToken[] {
  return user.children.flatMap((element) => {
    const text = element.name === 'LOGIN_TOKEN' ? textAt(element, 'TOKEN') : undefined
    if (text === undefined) return []
    const seconds = numberAt(element, 'EXPIRATION_TIME') ?? 0
    return {
      text: new Secret(text),
      gateway: gatewayInName(text),
      expiresAt: seconds === FOREVER ? Number.POSITIVE_INFINITY : seconds * 1000,
      group: numberAt(element, 'EGID') ?? ALL_GROUPS,
    }
  })
}

/** Whether a gateway has a token that never expires. */
export function hasLastingToken(user: XmlElement, gateway: string): boolean {
  return tokensOf(user).some((token) => token.gateway === gateway && !Number.isFinite(token.expiresAt))
}

/** Predicts whether `issueToken` succeeds. Users cannot read the cloud's actual limit on lifetimes. */
export function canIssueToken(user: XmlElement, gateway: string, now: number): boolean {
  const others = tokensOf(user).filter((token) => token.gateway !== gateway && token.expiresAt > now)
  const isLimited = LIMITED_DRIVERS.includes(textAt(user, 'AUTH_DRIVER') ?? '')
  return hasLastingToken(user, gateway) || (others.length < MAX_TOKENS && !isLimited)
}

/**
 * Issues another token for a gateway.
 *
 * @param current - the token that the client signs in with. The new one is restricted to the same group
 * @returns `user:token`, or undefined if the cloud issues no token that lasts
 */
export async function issueToken(
  client: OpennebulaClient,
  gateway: string,
  current: LoginToken | undefined,
  signal: AbortSignal,
): Promise<Secret | undefined> {
  const user = await readUser(client, signal)
  const name = textAt(user, 'NAME') ?? ''
  // At the limit, the earlier token has to go first.
  if (tokensOf(user).length >= MAX_TOKENS) await revokeTokens(client, gateway, signal)
  const token = resourceName(gateway, randomBytes(20).toString('hex'))
  const parameters = [name, token, FOREVER, current?.group ?? ALL_GROUPS]
  const toleratedCodes = [NOT_AUTHORIZED, WRONG_STATE, BAD_PARAMETER]
  await client.call({ method: 'one.user.login', parameters, secrets: [token], toleratedCodes }, signal)
  // OpenNebula shortens the lifetime to its limit without saying so.
  const issued = tokensOf(await readUser(client, signal)).find(({ text }) => text.reveal() === token)
  if (issued !== undefined && !Number.isFinite(issued.expiresAt)) return new Secret(`${name}:${token}`)
  await revokeTokens(client, gateway, signal, (text) => text.reveal() !== token)
  return undefined
}

/** Revokes the tokens of one gateway. */
export async function revokeTokens(
  client: OpennebulaClient,
  gateway: string,
  signal: AbortSignal,
  isKept: (text: Secret) => boolean = () => false,
): Promise<void> {
  const user = await readUser(client, signal)
  for (const { text } of tokensOf(user).filter((token) => token.gateway === gateway && !isKept(token.text))) {
    const parameters = [textAt(user, 'NAME') ?? '', text.reveal(), REVOKE, ALL_GROUPS]
    await client.call({ method: 'one.user.login', parameters, secrets: [text.reveal()] }, signal)
  }
}
