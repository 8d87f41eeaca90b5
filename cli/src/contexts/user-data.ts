import { existsSync } from 'node:fs'
import { readContextName } from '@muster/contexts/context/find-context.ts'
import { NO_VALUES } from '@muster/contexts/parameters/fill-in.ts'
import { renderContext } from '@muster/contexts/parameters/render-context.ts'
import { annotate } from '@muster/contexts/userdata/diagnostics/annotate.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { chunksOf } from '@muster/protocol/api/requester.ts'
import { openChannel } from '@muster/protocol/release/channel.ts'
import { decodeReleaseKeys, type ReleaseKey } from '@muster/protocol/release/release-keys.ts'
import {
  channelPath,
  isChannelName,
  MAX_CHANNEL_CHARS,
  type Release,
} from '@muster/protocol/wire/releases/release-manifest.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { connect, decodeServer, findServer, openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { readTextFile, STANDARD_INPUT } from '../files/text-file.ts'
import {
  checkContext,
  diagnosticJson,
  displayName,
  invalidContext,
  isValid,
  reportDiagnostics,
} from './check-context.ts'
import { type ParameterOptions, readParameterOptions } from './parameters.ts'
import { findVersion, parseContextName, plainText } from './stored-context.ts'

/** Flags that select the agent release and the extra content for user-data. */
export interface UserDataFlags extends ParameterOptions {
  readonly channel: string
  readonly coordinator?: string
  readonly releaseKey?: string
  readonly passphraseFile?: string
}

/** The agent that the machine installs, and the address of its coordinator. */
export interface ChosenRelease {
  readonly release: Release
  readonly releaseKeys: readonly ReleaseKey[]
  readonly coordinatorUrl: string
}

/** Maximum size of a release key file. */
const MAX_KEYS_BYTES = 16 * 1024

/**
 * Fetches the channel's current release from the coordinator, without signing in. If the user supplies release keys,
 * the channel's signature is verified locally.
 *
 * @throws {CliError} no-server, not-found, usage; {ReleaseError} if the channel is not signed by the given keys
 */
export async function chooseRelease(deps: CliDeps, options: UserDataFlags): Promise<ChosenRelease> {
  if (!isChannelName(options.channel)) {
    throw new CliError('usage', `"${options.channel}" is not a valid channel name`, { hint: 'For example: stable.' })
  }
  const api = connect(deps, await findServer(deps))
  const { signal } = deps
  const coordinatorUrl =
    options.coordinator === undefined ? (await api.meta({ signal })).url : decodeServer(options.coordinator)
  if (options.releaseKey !== undefined) {
    const text = await readTextFile(deps.terminal, options.releaseKey, MAX_KEYS_BYTES)
    const keys = decodeReleaseKeys(text, options.releaseKey)
    return { ...(await verifiedRelease(deps, api, options.channel, keys)), coordinatorUrl }
  }
  const { items, broken } = await api.releases.list({ signal })
  const found = items.find(({ channel }) => channel === options.channel)
  if (found !== undefined) {
    const { releaseKeys, ...release } = found
    return { release, releaseKeys, coordinatorUrl }
  }
  const why = broken.find(({ channel }) => channel === options.channel)?.detail
  const others = items.map(({ channel }) => channel).join(', ')
  throw new CliError(
    'not-found',
    why === undefined
      ? `The coordinator has no agent release in the channel "${options.channel}"`
      : `The channel "${options.channel}" cannot be used: ${why}`,
    {
      hint:
        others === ''
          ? 'An operator must publish a release first. See docs/guides/machines/bootstrap.md.'
          : `Available channels: ${others}.`,
    },
  )
}

async function verifiedRelease(deps: CliDeps, api: ApiClient, channel: string, keys: readonly ReleaseKey[]) {
  const path = `/dist/${channelPath(channel)}`
  const response = await api.requester.open({ method: 'GET', path, signal: deps.signal }, { accept: '*/*' })
  const decoder = new TextDecoder('latin1')
  let token = ''
  for await (const chunk of response.body === null ? [] : chunksOf(response.body)) {
    token += decoder.decode(chunk)
    // Stop just past the limit, so that `openChannel` reports the oversized channel.
    if (token.length > MAX_CHANNEL_CHARS) break
  }
  const { release, key } = await openChannel(token, { keys, channel })
  return { release, releaseKeys: [key, ...keys.filter((other) => other !== key)] }
}

/**
 * Reads a context by name or from a file, and substitutes its parameters.
 *
 * @throws {CliError} invalid-context, not-found, bad-file, and the errors of `findVersion`
 */
export async function filledContext(
  deps: CliDeps,
  reference: string,
  options: ParameterOptions & Pick<UserDataFlags, 'passphraseFile'>,
): Promise<string> {
  const text = await contextText(deps, reference, options.passphraseFile)
  const given = new Map(Object.entries(await readParameterOptions(deps, text, options)))
  const rendered = renderContext(text, { given, kept: NO_VALUES })
  if (rendered.text !== undefined) return rendered.text
  deps.terminal.report(annotate(rendered.diagnostics, text, { file: displayName(reference) }).trimEnd(), {
    diagnostics: rendered.diagnostics.map(diagnosticJson),
  })
  throw new CliError('invalid-context', "The context's parameters are missing or invalid", {
    hint: 'Pass values with --set NAME=VALUE. For secrets, use --parameters FILE.',
  })
}

/** Whether the argument is a file path. `OWNER/NAME` counts as one only if such a file exists. */
export function isFile(reference: string): boolean {
  if (reference === STANDARD_INPUT || /\.(?:context|ya?ml)$/.test(reference)) return true
  return reference.includes('/') && (readContextName(reference)?.owner === undefined || existsSync(reference))
}

async function contextText(deps: CliDeps, reference: string, passphraseFile: string | undefined): Promise<string> {
  if (isFile(reference)) {
    const checked = await checkContext(deps, reference, {})
    reportDiagnostics(deps, checked)
    if (!isValid(checked)) throw invalidContext(checked)
    return checked.text
  }
  const version = await findVersion(deps, await openServer(deps), parseContextName(reference), 'use')
  return await plainText(deps, version, passphraseFile)
}
