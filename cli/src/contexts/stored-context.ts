import { type ContextName, findContext as findStored, readContextName } from '@muster/contexts/context/find-context.ts'
import { isSealed } from '@muster/contexts/context/seal.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { type Right, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Context, ContextVersion } from '@muster/protocol/wire/contexts/contexts.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openWithPassphrase } from '../auth/read-secret.ts'
import type { CliDeps } from '../deps.ts'
import { requireRight } from '../sharing/permissions.ts'

/**
 * Parses `[OWNER/]NAME[@VERSION]`.
 *
 * @throws {CliError} usage
 */
export function parseContextName(input: string): ContextName {
  const name = readContextName(input)
  if (name !== undefined) return name
  throw new CliError('usage', `"${input}" is not a valid context name`, {
    hint: 'Use NAME, NAME@2 for a specific version, or OWNER/NAME for a shared context.',
  })
}

/** @throws {CliError} not-found */
export async function findContext(deps: CliDeps, api: ApiClient, reference: ContextName): Promise<Context> {
  const found = await findStored(api, reference, { signal: deps.signal })
  if (found !== undefined) return found
  throw new CliError('not-found', `You have no context named "${referenceOf(reference)}"`, {
    hint: 'Run "muster context list" to see your contexts, or "muster market search" for published ones.',
  })
}

/**
 * Fetches the requested version of a context, by default the latest.
 *
 * @param right - the permission required
 * @throws {CliError} not-found, not-allowed
 */
export async function findVersion(
  deps: CliDeps,
  api: ApiClient,
  reference: ContextName,
  right: Right = 'read',
): Promise<ContextVersion> {
  const context = await findContext(deps, api, reference)
  requireRight(context, right)
  const version = reference.version ?? context.latest.version
  if (version > context.latest.version) {
    throw new CliError(
      'not-found',
      `"${reference.name}" has no version ${version}; the latest is ${context.latest.version}`,
    )
  }
  return await api.contexts.version(context.id, version, { signal: deps.signal })
}

/** Returns a version's plain text. A sealed version is decrypted with the passphrase from the file or a prompt. */
export async function plainText(
  deps: CliDeps,
  version: Pick<ContextVersion, 'format' | 'body'>,
  passphraseFile: string | undefined,
): Promise<string> {
  if (version.format === 'plain' && !isSealed(version.body)) return version.body
  return await openWithPassphrase(deps, version.body, passphraseFile)
}
