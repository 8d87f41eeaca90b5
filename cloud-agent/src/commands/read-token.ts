import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { Secret } from '@muster/protocol/secret.ts'
import { AgentError } from '../agent/agent-error.ts'
import { readCredentialsFile } from '../drivers/credentials-file.ts'
import type { AgentIo } from './agent-io.ts'

const MAX_TOKEN_CHARS = 1000

/**
 * The enrollment token: from a file that only its owner reads, else from the terminal, where it does not show, else from
 * standard input. Never from an argument, which every user of this machine could read.
 *
 * @throws {AgentError} no-token; {ConfigError} the file
 */
export async function readToken(io: AgentIo, file: string | undefined): Promise<Secret> {
  const given = file !== undefined ? await readCredentialsFile(file) : await readInput(io)
  const token = given.trim()
  if (token !== '' && token.length <= MAX_TOKEN_CHARS && !/\s/.test(token)) return new Secret(token)
  throw new AgentError('no-token', token === '' ? 'No token was given' : 'This is not a token', {
    hint: 'Get one with "muster cloud add NAME", and type it here, or name its file with --token-file.',
  })
}

async function readInput({ input, errors, signal }: AgentIo): Promise<string> {
  if (!input.isTTY) return text(input)
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input, output: silent, terminal: true, prompt: '' })
  const interrupted = new AbortController()
  lines.on('SIGINT', () => interrupted.abort())
  lines.on('close', () => interrupted.abort())
  // Only now does the terminal no longer echo by itself.
  errors.write('Token of the cloud (hidden as you type): ')
  try {
    return await lines.question('', { signal: AbortSignal.any([signal, interrupted.signal]) })
  } catch {
    return ''
  } finally {
    lines.close()
    errors.write('\n')
  }
}
