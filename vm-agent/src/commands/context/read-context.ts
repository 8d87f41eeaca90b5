import { open } from 'node:fs/promises'
import { basename } from 'node:path'
import { digestText } from '@muster/contexts/context/digest.ts'
import { readTypedValues } from '@muster/contexts/parameters/typed-values.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { MAX_CONTEXT_BYTES } from '@muster/contexts/userdata/document.ts'
import { readTransport } from '@muster/contexts/userdata/encoding/transport.ts'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import type { Command } from 'commander'
import { CommandError } from '../command-error.ts'

/** A context read from a file or standard input. */
export interface GivenContext {
  readonly text: string
  readonly reference: ContextReference
  /** Diagnostics from decoding the raw bytes. */
  readonly diagnostics: readonly Diagnostic[]
}

/** Maximum length of a context name derived from a file name. */
const MAX_NAME_LENGTH = 100

/**
 * Reads a context file, or standard input for `-`, and decompresses gzip.
 * @throws {CommandError} bad-file
 * @throws {ContextError} too-large, not-text
 */
export async function readContext(io: CommandIo, file: string): Promise<GivenContext> {
  const bytes = file === '-' ? await readStream(io.input) : await readFileBounded(file)
  const { text, diagnostics } = await readTransport(bytes)
  const name =
    file === '-'
      ? 'standard input'
      : basename(file)
          .replace(/\.context$/, '')
          .slice(0, MAX_NAME_LENGTH)
  return { text, diagnostics, reference: { name, digest: digestText(text) } }
}

/** Flags that set a context's parameters. */
export interface ParameterFlags {
  readonly set: readonly string[]
  readonly parameters?: string
}

/** Adds `--set` and `--parameters`. */
export function withParameterOptions(command: Command): Command {
  return command
    .option('--set <name=value>', 'set a context parameter; can be repeated', collect, [])
    .option(
      '--parameters <file>',
      'read parameters from a file with one NAME = VALUE per line, or - for standard input',
    )
}

function collect(value: string, before: readonly string[]): readonly string[] {
  return [...before, value]
}

/**
 * Values for the parameters of a context from the command line and a file.
 *
 * @throws {CommandError} bad-file
 * @throws {ContextError} invalid
 */
export async function readParameterFlags(io: CommandIo, { text }: GivenContext, { set, parameters }: ParameterFlags) {
  if (parameters === undefined) return readTypedValues(text, { set, file: undefined })
  const bytes = await (parameters === '-' ? readStream(io.input) : readFileBounded(parameters))
  const source = parameters === '-' ? 'Standard input' : parameters
  if (bytes.length >= READ_LIMIT)
    throw new CommandError('bad-file', `${source} is larger than 1 MiB`, { hint: 'Check that it is the right file.' })
  return readTypedValues(text, { set, file: decodeText(bytes, source) })
}

/** Read one byte past the limit to detect an oversized file. */
const READ_LIMIT = MAX_CONTEXT_BYTES + 1

async function readFileBounded(file: string): Promise<Uint8Array> {
  try {
    const handle = await open(file, 'r')
    try {
      return await readStream(handle.createReadStream({ end: READ_LIMIT - 1, autoClose: false }))
    } finally {
      await handle.close()
    }
  } catch (cause) {
    const code = cause instanceof Error && 'code' in cause ? ` (${String(cause.code)})` : ''
    throw new CommandError('bad-file', `${file} cannot be read${code}`, {
      cause,
      hint: 'Specify a context file, or - for standard input.',
    })
  }
}

async function readStream(stream: AsyncIterable<Uint8Array | string>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of stream) {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
    chunks.push(bytes)
    size += bytes.byteLength
    if (size >= READ_LIMIT) break
  }
  return new Uint8Array(Buffer.concat(chunks))
}
