import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { MAX_STORED_CONTEXT_CHARS } from '@muster/protocol/wire/contexts/contexts.ts'
import { armor, Decrypter, Encrypter, type Identity, type Stanza } from 'age-encryption'
import { MAX_CONTEXT_BYTES } from '../userdata/document.ts'

/** Options for `sealText`. */
export interface SealOptions {
  /**
   * Base-2 logarithm of the scrypt cost, 1 to 20. Each step doubles the time to guess and to decrypt.
   *
   * @default 18
   */
  readonly workFactor?: number
}

/** The default of the `age` tool: about two seconds in a browser. */
const DEFAULT_WORK_FACTOR = 18
/** Minimum passphrase length. A shorter one could be brute-forced. */
export const MIN_PASSPHRASE_CHARS = 10
/** Maximum passphrase length. Longer input is a mistake, such as a pasted file. */
const MAX_PASSPHRASE_CHARS = 1024

const ARMOR_START = '-----BEGIN AGE ENCRYPTED FILE-----'

/** Whether a text is an ASCII-armored age file, as produced by `sealText`. */
export function isSealed(text: string): boolean {
  return text.trimStart().startsWith(ARMOR_START)
}

/**
 * Encrypts a text with a passphrase in the ASCII-armored age format, which the `age` tool can also decrypt.
 *
 * @throws {ContextError} weak-passphrase; too-large - over the context size limit; not-text - a lone surrogate
 */
export async function sealText(text: string, passphrase: Secret, options: SealOptions = {}): Promise<string> {
  checkPassphrase(passphrase)
  const bytes = new TextEncoder().encode(text)
  if (bytes.length > MAX_CONTEXT_BYTES) throw tooLarge(`The context is ${bytes.length} bytes`)
  if (!text.isWellFormed()) throw new ContextError('not-text', 'The context contains an invalid Unicode character')
  const encrypter = new Encrypter()
  encrypter.setPassphrase(passphrase.reveal())
  encrypter.setScryptWorkFactor(options.workFactor ?? DEFAULT_WORK_FACTOR)
  return armor.encode(await encrypter.encrypt(bytes))
}

/**
 * Decrypts the output of `sealText` or `age --passphrase --armor`.
 *
 * @throws {ContextError} wrong-passphrase; damaged - truncated, modified, or not sealed with a passphrase; too-large
 */
export async function openText(armored: string, passphrase: Secret): Promise<string> {
  if (armored.length > MAX_STORED_CONTEXT_CHARS) throw tooLarge(`The sealed context has ${armored.length} characters`)
  if (passphrase.length > MAX_PASSPHRASE_CHARS) throw wrongPassphrase()
  const lastResort = createLastResort()
  const decrypter = new Decrypter()
  decrypter.addPassphrase(passphrase.reveal())
  decrypter.addIdentity(lastResort)
  let bytes: Uint8Array
  try {
    bytes = await decrypter.decrypt(armor.decode(armored.trim()))
  } catch (cause) {
    throw lastResort.outcome() ?? damaged('it was truncated or modified', cause)
  }
  if (bytes.length > MAX_CONTEXT_BYTES) throw tooLarge(`The unsealed context is ${bytes.length} bytes`)
  return decodeUtf8(bytes)
}

/** An identity that is tried only after the passphrase fails, to distinguish a wrong passphrase from a damaged text. */
function createLastResort(): Identity & { outcome(): ContextError | undefined } {
  let outcome: ContextError | undefined
  return {
    unwrapFileKey(stanzas: Stanza[]) {
      const isForPassphrase = stanzas.some((stanza) => stanza.args[0] === 'scrypt')
      outcome = isForPassphrase ? wrongPassphrase() : damaged('it was sealed with a key, not a passphrase')
      return null
    },
    outcome: () => outcome,
  }
}

function checkPassphrase(passphrase: Secret): void {
  if (passphrase.length >= MIN_PASSPHRASE_CHARS && passphrase.length <= MAX_PASSPHRASE_CHARS) return
  const rule = `A passphrase must have ${MIN_PASSPHRASE_CHARS} to ${MAX_PASSPHRASE_CHARS} characters`
  throw new ContextError('weak-passphrase', `${rule}; this one has ${passphrase.length}`, {
    hint: 'Four or five unrelated words are easy to remember and hard to guess.',
  })
}

function decodeUtf8(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch (cause) {
    throw damaged('its content is not text', cause)
  }
}

function wrongPassphrase(): ContextError {
  return new ContextError('wrong-passphrase', 'Wrong passphrase for this context', {
    hint: 'Passphrases are case-sensitive. A forgotten passphrase cannot be recovered; seal the original text again.',
  })
}

function damaged(why: string, cause?: unknown): ContextError {
  return new ContextError('damaged', `The sealed context cannot be opened: ${why}`, {
    ...(cause === undefined ? {} : { cause }),
    hint: 'Download it again, or save it again from the original text.',
  })
}

function tooLarge(what: string): ContextError {
  return new ContextError('too-large', `${what}, which exceeds the limit`, {
    hint: "Download large files from the context's script instead of embedding them.",
  })
}
