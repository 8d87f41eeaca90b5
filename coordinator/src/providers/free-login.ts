import type { Random } from '@muster/runtime/time/random.ts'
import { randomLetters } from '../pairing/locator.ts'

/** Maximum length of a login. */
const MAX_CHARS = 40
/** Highest numeric suffix to try before switching to random letters. */
const HIGHEST_NUMBER = 9

/**
 * Derives a login from a provider's user name: `Zoë.Miller@example.org` becomes `zoe.miller`.
 *
 * @returns `user` if too little remains
 */
export function toLogin(preferred = ''): string {
  const plain = preferred
    .replace(/@.*$/s, '')
    .normalize('NFKD')
    .toLowerCase()
    .replace(/\p{M}/gu, '')
    .replace(/[^a-z0-9._-]+/g, '-')
    .replace(/^[^a-z]+/, '')
    .slice(0, MAX_CHARS)
    .replace(/[._-]+$/, '')
  return plain.length < 2 ? 'user' : plain
}

/** Yields the preferred login, then alternatives: `alice`, `alice-2` … `alice-9`, `alice-kxwzbc`. */
export function* similarLogins(login: string, random: Random): Generator<string, never> {
  const add = (ending: string) => `${login.slice(0, MAX_CHARS - ending.length - 1)}-${ending}`
  yield login
  for (let number = 2; number <= HIGHEST_NUMBER; number += 1) yield add(String(number))
  for (;;) yield add(randomLetters(6, random).toLowerCase())
}
