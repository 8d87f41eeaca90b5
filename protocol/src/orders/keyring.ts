import { encodeBase64url } from '../encoding/bytes.ts'
import { type Client, Keyring, MAX_CLIENTS } from '../wire/keyring.ts'
import { OrderError } from './order-error.ts'
import { readStatement, type Signer, signStatement } from './statement.ts'

/** Whether the owner's client with this signing key is known. */
export function knowsClient(keyring: Keyring | undefined, signingKey: string): boolean {
  return keyring?.clients.some((client) => client.signing === signingKey) === true
}

/**
 * The newest keyring that a holder of `present` may believe. Statements that are older, of another account, altered, or not
 * signed by a client in the list so far are skipped: a coordinator could have made them.
 *
 * @param statements - as the coordinator hands them out, oldest first
 */
export function takeKeyrings(present: Keyring, statements: readonly Uint8Array[]): Keyring {
  let known = present
  for (const statement of statements) known = nextKeyring(known, statement)
  return known
}

function nextKeyring(known: Keyring, bytes: Uint8Array): Keyring {
  try {
    const { by, value } = readStatement('keyring', Keyring, bytes)
    const isNewer = value.accountId === known.accountId && value.version > known.version
    return isNewer && knowsClient(known, by) ? value : known
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return known
  }
}

/** Signs a keyring for the coordinator to hand out, as base64url. */
export function signKeyring(keyring: Keyring, signer: Signer): string {
  return encodeBase64url(signStatement('keyring', keyring, signer))
}

/**
 * The next version with one client more; one that is listed gets the new name.
 *
 * @throws {OrderError} too-large - there are as many as there may be
 */
export function withClient(keyring: Keyring, client: Client): Keyring {
  const others = keyring.clients.filter(({ signing }) => signing !== client.signing)
  if (others.length >= MAX_CLIENTS) {
    throw new OrderError('too-large', `${MAX_CLIENTS} browsers and command lines are known already`, {
      hint: 'Remove those that you no longer use, in the settings.',
    })
  }
  return { ...keyring, version: keyring.version + 1, clients: [...others, client] }
}

/** The next version without a client. */
export function withoutClient(keyring: Keyring, signingKey: string): Keyring {
  const clients = keyring.clients.filter(({ signing }) => signing !== signingKey)
  return { ...keyring, version: keyring.version + 1, clients }
}
