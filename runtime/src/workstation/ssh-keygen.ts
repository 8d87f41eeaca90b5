import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { runProgram } from '../process/run-program.ts'
import type { Clock } from '../time/clock.ts'
import { OperationError } from './operation-error.ts'
/** A key pair in OpenSSH's formats. */
export interface SshKeyPair {
  readonly privateKey: string
  readonly publicKey: string
}

interface Deps {
  readonly environment: { readonly configFolder: string; readonly childEnv: Readonly<Record<string, string>> }
  readonly clock: Clock
  readonly signal: AbortSignal
}

const KEYGEN_TIMEOUT_MS = 30_000

/** Generates an Ed25519 key pair. */
export async function generateSshKey(deps: Deps): Promise<SshKeyPair> {
  await mkdir(deps.environment.configFolder, { recursive: true, mode: 0o700 })
  const folder = await mkdtemp(join(deps.environment.configFolder, 'draft-'))
  try {
    const path = join(folder, 'key')
    await sshKeygen(deps, ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', path])
    return { privateKey: await readFile(path, 'utf8'), publicKey: (await readFile(`${path}.pub`, 'utf8')).trim() }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** Runs ssh-keygen. @returns its output @throws {OperationError} not-found, bad-file */
export async function sshKeygen({ environment, clock, signal }: Deps, args: readonly string[]): Promise<string> {
  const request = { env: environment.childEnv, clock, signal, timeoutMs: KEYGEN_TIMEOUT_MS }
  const { exitCode, startError, output } = await runProgram({ argv: ['ssh-keygen', ...args], ...request })
  signal.throwIfAborted()
  if (startError !== undefined) throw missingProgramError('ssh-keygen')
  const text = new TextDecoder().decode(output).trim()
  if (exitCode !== 0)
    throw new OperationError('bad-file', `ssh-keygen failed: ${printable(text.split('\n').at(-1) ?? '')}`)
  return text
}

/** The error for a missing program of OpenSSH. */
export function missingProgramError(name: string): OperationError {
  return new OperationError('not-found', `${name} is not installed`, { hint: 'Install the OpenSSH client.' })
}
