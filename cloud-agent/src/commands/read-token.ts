import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { readCredentialsFile } from '@muster/clouds/drivers/settings/credentials-file.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decodeConfigBytes } from '@muster/runtime/config/config.ts'
import { AgentError } from '../enrollment/agent-error.ts'
import type { AgentIo } from './agent-io.ts'

const MAX_TOKEN_CHARS = 1000

/**
 * Reads the enrollment token from a private file, a hidden terminal prompt or standard input. It is never taken as an
 * argument, which other users of the host could see.
 *
 * @throws {AgentError} no-token; {ConfigError} the file is unreadable or not private
 */
export async function readToken(io: AgentIo, file: string | undefined): Promise<Secret> {
  const rawToken = file !== undefined ? await readCredentialsFile(file) : await readInput(io)
  const token = rawToken.trim()
  if (token !== '' && token.length <= MAX_TOKEN_CHARS && !/\s/.test(token)) return new Secret(token)
  throw new AgentError('no-token', token === '' ? 'No token was given' : 'This is not a valid token', {
    hint: 'Get one with "muster cloud add NAME", then enter it here or pass --token-file.',
  })
}

async function readInput({ input, errors, signal }: AgentIo): Promise<string> {
  if (!input.isTTY) return decodeConfigBytes(await buffer(input), 'Standard input')
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input, output: silent, terminal: true, prompt: '' })
  const interrupted = new AbortController()
  lines.on('SIGINT', () => interrupted.abort())
  lines.on('close', () => interrupted.abort())
  // Prompt only now that terminal echo is off.
  errors.write('Enrollment token (input is hidden): ')
  try {
    return await lines.question('', { signal: AbortSignal.any([signal, interrupted.signal]) })
  } catch {
    return ''
  } finally {
    lines.close()
    errors.write('\n')
  }
}
