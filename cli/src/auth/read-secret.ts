import { openText } from '@muster/contexts/context/seal.ts'
import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { rememberSecretFile } from '../files/secret-files.ts'
import { readBytes, textOfFile } from '../files/text-file.ts'

/** Maximum size of a passphrase file. */
const MAX_FILE_BYTES = 4096

/**
 * Reads a secret from the first line of a file or of standard input (`-`).
 *
 * @throws {CliError} bad-file - the file is unreadable, empty or too large
 */
export async function readSecretLine(deps: CliDeps, file: string, what: string): Promise<Secret> {
  const next = await readSecretLines(deps, file)
  return next(what)
}

/**
 * Reads several secrets, one per line.
 *
 * @returns a function that returns the next secret
 * @throws {CliError} bad-file - as `readSecretLine`
 */
export async function readSecretLines(deps: CliDeps, file: string): Promise<(what: string) => Secret> {
  const bytes = await readBytes(deps.terminal, file, MAX_FILE_BYTES)
  await rememberSecretFile(deps, file)
  return secretLines(bytes, file)
}

/** Like {@link readSecretLines}, for a file that has been read. */
export function secretLines(bytes: Uint8Array, file: string, maxBytes = MAX_FILE_BYTES): (what: string) => Secret {
  const lines = textOfFile(bytes, file, maxBytes).split('\n')
  let at = 0
  return (what) => {
    const line = lines[at] ?? ''
    at += 1
    if (line !== '') return new Secret(line)
    throw new CliError('bad-file', `Line ${at} of ${file === '-' ? 'standard input' : file} has no ${what}`, {
      hint: `Put the ${what} on a line by itself.`,
    })
  }
}

/** Opens a sealed context with the passphrase from a file or a prompt. @throws {ContextError}; {TextError} */
export async function openWithPassphrase(deps: CliDeps, sealed: string, file: string | undefined): Promise<string> {
  const open = (passphrase: Secret) => {
    deps.terminal.note('Decrypting the sealed context …')
    return openText(sealed, passphrase)
  }
  if (file === undefined) return await open(await promptForPassphrase(deps))
  const bytes = await readBytes(deps.terminal, file, MAX_FILE_BYTES)
  await rememberSecretFile(deps, file)
  // Up to 0.5.0 every passphrase file was read as UTF-8, so a context may be sealed with what that made of this one.
  const [former = ''] = new TextDecoder().decode(bytes).split(/\r?\n/)
  try {
    return await open(secretLines(bytes, file)('passphrase'))
  } catch (error) {
    if (!/[\0\r\ufffd]/.test(former)) throw error
    return await openText(sealed, new Secret(former)).catch(() => Promise.reject(error))
  }
}

async function promptForPassphrase(deps: CliDeps): Promise<Secret> {
  if (!deps.terminal.isInteractive) {
    throw new ContextError('sealed', 'The context is sealed and requires its passphrase', {
      hint: 'Pass it with --passphrase-file FILE.',
    })
  }
  return await deps.terminal.promptHidden('Passphrase: ', deps.signal)
}

/** Reads a new passphrase from a file, or prompts for it twice. */
export async function readNewPassphrase(deps: CliDeps, file: string | undefined): Promise<Secret> {
  if (file !== undefined) return await readSecretLine(deps, file, 'passphrase')
  return await promptTwice(deps, 'passphrase')
}

/** Prompts for a new secret twice and checks that both entries match. */
export async function promptTwice(deps: CliDeps, what: 'passphrase' | 'password'): Promise<Secret> {
  const first = await deps.terminal.promptHidden(`New ${what}: `, deps.signal)
  const second = await deps.terminal.promptHidden(`Repeat the ${what}: `, deps.signal)
  if (first.equals(second)) return first
  throw new CliError('usage', `The ${what}s do not match`, { hint: 'Try again.' })
}
