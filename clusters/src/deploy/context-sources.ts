import { digestText } from '@muster/contexts/context/digest.ts'
import { findContext, readContextName } from '@muster/contexts/context/find-context.ts'
import { isSealed } from '@muster/contexts/context/seal.ts'
import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { includesRight, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ContextVersion } from '@muster/protocol/wire/contexts/contexts.ts'
import { type ContextFiles, parseContextFile, pinContextFile } from '../definition/context-files.ts'
import { DeployError } from '../planning/deploy-error.ts'
/** Where the contexts of a definition come from. */
export interface ContextSources extends CallOptions {
  /** Undefined while the coordinator does not exist yet. */
  readonly api: ApiClient | undefined
  /** The cluster's owner, if that is another account. A reference without an owner then means that account's context. */
  readonly owner?: string | undefined
  readonly files?: ContextFiles | undefined
  /** The contexts that a new coordinator will publish, by `muster/NAME`. */
  readonly builtIn?: ReadonlyMap<string, string> | undefined
}

/** The text of a context, which may be sealed. */
export type ContextText = Pick<ContextVersion, 'body' | 'format' | 'digest' | 'contextName' | 'version'>

/** One version of a context. */
export interface FoundContext {
  /** The reference to exactly this version. */
  readonly pinned: string
  /** Set if the coordinator stores it. */
  readonly id?: string
  readonly name: string
  readonly version: number
  read(): Promise<ContextText>
}

const FILE_HINT = 'For a file beside the definition, write "context: ./FILE". Otherwise save the context first.'

/** Resolves a service's `context`. @throws {DeployError} unknown-context */
export async function resolveContext(sources: ContextSources, reference: string): Promise<FoundContext> {
  const file = parseContextFile(reference)
  if (file !== undefined) {
    const text = sources.files?.get(file.path)
    if (text !== undefined && [file.path, pinContextFile(file.path, text)].includes(reference))
      return fromText(pinContextFile(file.path, text), file.path, text)
    throw new DeployError(
      'unknown-context',
      `The context ${file.path} is a file, which a stored definition cannot read`,
      {
        hint: `Run "muster up" in the folder that has it, with "context: ${file.path}" in the definition file.`,
      },
    )
  }
  if (sources.api !== undefined) return await findStored(sources.api, reference, sources)
  const name = reference.replace(/@1$/, '')
  const text = sources.builtIn?.get(name)
  if (text !== undefined) return fromText(`${name}@1`, name, text)
  throw new DeployError('unknown-context', `A service uses the context "${reference}", which was not found`, {
    hint:
      didYouMean(name, [...(sources.builtIn?.keys() ?? [])]) ??
      'A new gateway has only the built-in contexts. For a file beside the definition, write "context: ./FILE".',
  })
}

/**
 * Returns a client that sends each request for a context only once. Pinning, planning, packing and reviewing all resolve
 * the same references, at four round trips each. Use it for one plan, because it never sees a newer version.
 */
export function withCachedContexts(api: ApiClient): ApiClient {
  const { contexts, market } = api
  return {
    ...api,
    contexts: {
      ...contexts,
      list: memoize(contexts.list),
      get: memoize(contexts.get),
      version: memoize(contexts.version),
    },
    market: { ...market, list: memoize(market.list) },
  }
}

function memoize<Args extends unknown[], Result>(request: (...args: Args) => Promise<Result>) {
  const responses = new Map<string, Promise<Result>>()
  return (...args: Args) => {
    const key = JSON.stringify(args)
    const response = responses.get(key) ?? request(...args)
    responses.set(key, response)
    return response
  }
}

/** Whether a text can be read without a passphrase. */
export function isPlain({ format, body }: ContextText): boolean {
  return format === 'plain' && !isSealed(body)
}

function fromText(pinned: string, path: string, body: string): FoundContext {
  const name = path.replace(/^.*\//, '')
  const text: ContextText = { body, format: 'plain', digest: digestText(body), contextName: name, version: 1 }
  return { pinned, name, version: 1, read: async () => text }
}

function formatMissingHint(contextOwner: string | undefined, clusterOwner: string | undefined): string {
  if (contextOwner !== undefined) return `Check the name, or ask ${contextOwner} to share that context with you.`
  if (clusterOwner === undefined) return FILE_HINT
  return 'Ask its owner to share it with you. In this cluster, a context of your own is written as YOU/NAME.'
}

/** @throws {DeployError} unknown-context */
async function findStored(api: ApiClient, reference: string, options: ContextSources): Promise<FoundContext> {
  const parsed = readContextName(reference)
  const found =
    parsed === undefined
      ? undefined
      : await findContext(api, { ...parsed, owner: parsed.owner ?? options.owner }, { signal: options.signal })
  const hint = formatMissingHint(parsed?.owner, options.owner)
  if (parsed === undefined || found === undefined) {
    const message = `A service uses the context "${reference}", which was not found`
    throw new DeployError('unknown-context', message, { hint })
  }
  if (!includesRight(found.right, 'use')) {
    const message = `You may read "${reference}", but not use it`
    throw new DeployError('unknown-context', message, { hint: 'Ask its owner, or make a copy of your own.' })
  }
  const { owner, version = found.latest.version } = parsed
  if (version > found.latest.version) {
    const message = `"${found.name}" has no version ${version}; its latest is ${found.latest.version}`
    throw new DeployError('unknown-context', message, { hint: `Leave out "@${version}" to use the latest.` })
  }
  const { id, name } = found
  const read = () => api.contexts.version(id, version, { signal: options.signal })
  return { pinned: `${referenceOf({ owner, name })}@${version}`, id, name, version, read }
}
