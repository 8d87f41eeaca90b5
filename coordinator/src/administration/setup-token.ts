import type { Random } from '@muster/runtime/time/random.ts'
import type { Repositories } from '../store/repositories.ts'
import { hashToken } from '../token.ts'

/** The token is stored unhashed, so that every replica and every restart prints the same link. */
const SETTING = 'setup-token'

/** Returns the token that creates the first operator's account; undefined if there is an operator. */
export async function ensureSetupToken(tx: Repositories, random: Random): Promise<string | undefined> {
  if ((await tx.operators.all()).length > 0) return undefined
  return await tx.settings.getOrCreate(SETTING, Buffer.from(random.bytes(32)).toString('base64url'))
}

/** Compares hashes, so that the timing reveals nothing about the token. */
export async function isSetupToken(read: Repositories, token: string): Promise<boolean> {
  const stored = await read.settings.get(SETTING)
  return stored !== undefined && hashToken(stored) === hashToken(token)
}

/** Invalidates the link for good: it stays in the service's output. */
export async function revokeSetupToken(tx: Repositories): Promise<void> {
  await tx.settings.remove(SETTING)
}
