import { type ContextName, findContext as findStored, readContextName } from '@muster/contexts/context/find-context.ts'
import { isSealed, openText } from '@muster/contexts/context/seal.ts'
import { deprecationWords } from '@muster/contexts/market/notice-words.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Context, ContextVersion } from '@muster/protocol/wire/contexts.ts'
import { type Right, referenceOf } from '@muster/protocol/wire/sharing.ts'
import { CliError } from './cli-error.ts'
import { readPassphrase } from './passphrase.ts'
import { requireRight } from './sharing.ts'
import type { CliWorld } from './world.ts'

/**
 * Reads `NAME` or `NAME@VERSION`, with `OWNER/` before it for a context of somebody else.
 *
 * @throws {CliError} usage
 */
export function parseContextName(input: string): ContextName {
  const name = readContextName(input)
  if (name !== undefined) return name
  throw new CliError('usage', `"${input}" does not name a context`, {
    hint: 'Write NAME, or NAME@2 for a version; OWNER/NAME when somebody shares it with you.',
  })
}

/** @throws {CliError} not-found */
export async function findContext(world: CliWorld, api: ApiClient, wanted: ContextName): Promise<Context> {
  const found = await findStored(api, wanted, { signal: world.signal })
  if (found !== undefined) return found
  throw new CliError('not-found', `You have no context named "${referenceOf(wanted)}"`, {
    hint: 'See yours with "muster context list", and those for everybody with "muster market search".',
  })
}

/**
 * The version that a name asks for, the latest without one.
 *
 * @param right - what the context is needed for
 * @throws {CliError} not-found, not-allowed
 */
export async function findVersion(
  world: CliWorld,
  api: ApiClient,
  wanted: ContextName,
  right: Right = 'read',
): Promise<ContextVersion> {
  const context = await findContext(world, api, wanted)
  requireRight(context, right)
  if (context.deprecation !== undefined) {
    world.terminal.warn(`${referenceOf(wanted)} is deprecated: ${deprecationWords(context.deprecation)}`)
  }
  const version = wanted.version ?? context.latest.version
  if (version > context.latest.version) {
    throw new CliError(
      'not-found',
      `"${wanted.name}" has no version ${version}; its latest is ${context.latest.version}`,
    )
  }
  return await api.contexts.version(context.id, version, { signal: world.signal })
}

/** The plain text of a version; a sealed one is opened with the passphrase, which is asked for when not given. */
export async function plainText(
  world: CliWorld,
  version: ContextVersion,
  passphraseFile: string | undefined,
): Promise<string> {
  if (version.format === 'plain' && !isSealed(version.body)) return version.body
  const passphrase = await readPassphrase(world, passphraseFile)
  world.terminal.note('Opening the sealed context …')
  return await openText(version.body, passphrase)
}
