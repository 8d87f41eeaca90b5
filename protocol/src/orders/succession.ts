import { Type } from 'typebox'
import { encodeBase64url } from '../encoding/bytes.ts'
import { SigningKey } from '../wire/accounts/keyring.ts'
import { OrderError } from './order-error.ts'
import { decodeToken } from './signed-definition.ts'
import { readStatement, type Signer, signStatement } from './statement.ts'

/*
 * A key that is replaced signs its successor. Whoever still trusts the old key follows these statements, and trusts only
 * the newest key from then on. A thief who has the old key can sign one too, but that fools only those whom he could
 * fool with the old key itself.
 */

export const Succession = Type.Object({ successor: SigningKey })

/** Number of statements that are kept and read. A peer that has missed more has to be set up again. */
const MAX_SUCCESSIONS = 50
/** Maximum size of a list of statements. Each takes about 210 bytes. */
export const MAX_SUCCESSIONS_BYTES = 16 * 1024
/** Where a cloud agent serves its list over HTTP. */
export const SUCCESSIONS_PATH = '/successions'

/**
 * Adds a statement to a list, which has one per line. The list contains no secret.
 *
 * @param successor - an Ed25519 public key, as base64url
 */
export function withSuccession(list: string, replaced: Signer, successor: string): string {
  const statement = encodeBase64url(signStatement('succession', { successor }, replaced))
  return `${[...linesOf(list), statement].slice(-MAX_SUCCESSIONS).join('\n')}\n`
}

/** The newest key that a list leads to from `key`. Undefined if that key has no successor. Other lines are ignored. */
export function findSuccessor(list: string, key: string): string | undefined {
  const successors = readSuccessions(list)
  const seen = new Set<string>()
  let newest = key
  for (let next = successors.get(key); next !== undefined && !seen.has(next); next = successors.get(next)) {
    seen.add(next)
    newest = next
  }
  return newest === key ? undefined : newest
}

/** Each replaced key's successor. The last statement of a key counts, because an interrupted replacement is repeated. */
export function readSuccessions(list: string): ReadonlyMap<string, string> {
  const successors = new Map<string, string>()
  for (const line of linesOf(list).slice(-MAX_SUCCESSIONS)) {
    try {
      const { by, value } = readStatement('succession', Succession, decodeToken(line))
      successors.set(by, value.successor)
    } catch (error) {
      if (!(error instanceof OrderError)) throw error
    }
  }
  return successors
}

function linesOf(list: string): readonly string[] {
  return list.match(/^[\w-]{200,220}(?=\r?$)/gm) ?? []
}
