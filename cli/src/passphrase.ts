import { ContextError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { CliError } from './cli-error.ts'
import { readBytes } from './text-file.ts'
import type { CliWorld } from './world.ts'

/** Longer files hold no passphrase. */
const MAX_FILE_BYTES = 4096

/**
 * A secret line: the first of a file or of standard input (`-`).
 *
 * @throws {CliError} bad-file - it cannot be read, is empty or endless
 */
export async function readSecretLine(world: CliWorld, file: string, what: string): Promise<Secret> {
  const next = await readSecretLines(world, file)
  return next(what)
}

/**
 * Several secrets, each in a line of its own.
 *
 * @returns gives the next of them; @throws {CliError} bad-file, as above
 */
export async function readSecretLines(world: CliWorld, file: string): Promise<(what: string) => Secret> {
  const bytes = await readBytes(world.terminal, file, MAX_FILE_BYTES)
  const lines = bytes.length > MAX_FILE_BYTES ? [] : new TextDecoder().decode(bytes).split(/\r?\n/)
  let at = 0
  return (what) => {
    const line = lines[at] ?? ''
    at += 1
    if (line !== '') return new Secret(line)
    throw new CliError('bad-file', `Line ${at} of ${file === '-' ? 'standard input' : file} has no ${what}`, {
      hint: `Put the ${what} into a line of its own, and nothing else.`,
    })
  }
}

/** The passphrase that opens a sealed context: from a file, or asked for. */
export async function readPassphrase(world: CliWorld, file: string | undefined): Promise<Secret> {
  if (file !== undefined) return await readSecretLine(world, file, 'passphrase')
  if (!world.terminal.isInteractive) {
    throw new ContextError('sealed', 'The context is sealed and needs its passphrase', {
      hint: 'Give it with --passphrase-file FILE.',
    })
  }
  return await world.terminal.askHidden('Passphrase: ', world.signal)
}

/** A new passphrase: from a file, or asked for twice. */
export async function readNewPassphrase(world: CliWorld, file: string | undefined): Promise<Secret> {
  if (file !== undefined) return await readSecretLine(world, file, 'passphrase')
  return await askTwice(world, 'passphrase')
}

/** A new secret, asked for twice. */
export async function askTwice(world: CliWorld, what: 'passphrase' | 'password'): Promise<Secret> {
  const first = await world.terminal.askHidden(`New ${what}: `, world.signal)
  const second = await world.terminal.askHidden(`Repeat the ${what}: `, world.signal)
  if (first.equals(second)) return first
  throw new CliError('usage', `The two ${what}s differ`, { hint: 'Try again.' })
}
