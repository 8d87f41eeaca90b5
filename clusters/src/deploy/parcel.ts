import { findContext, readContextName } from '@muster/contexts/context/find-context.ts'
import { isSealed } from '@muster/contexts/context/seal.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { openSealed, sealFor } from '@muster/protocol/orders/sealed.ts'
import type { RandomBytes } from '@muster/protocol/ports.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { ContextVersion } from '@muster/protocol/wire/contexts.ts'
import { Parcel } from '@muster/protocol/wire/deployments.ts'
import { includesRight, referenceOf } from '@muster/protocol/wire/sharing.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { requireKnownReferences } from './context-references.ts'
import { requireFilledIn } from './fill-contexts.ts'

/** Contexts of a cluster, and the seed of its secrets. */
export type ParcelContents = Omit<Parcel, 'cluster'>

/** Plain text of a sealed context, by its passphrase. */
export type OpenContext = (version: ContextVersion) => Promise<string>

/**
 * The definition with each context at a version: `NAME` becomes `NAME@VERSION`, the latest. So the signed definition says
 * what a machine is, and a new version changes no cluster by itself.
 *
 * @throws {DeployError} unknown-context
 */
export async function pinContexts(
  api: ApiClient,
  definition: ClusterDefinition,
  { running, ...options }: RunningOptions,
): Promise<ClusterDefinition> {
  const pins = new Map<string, string>()
  for (const reference of newContexts(definition, running)) {
    const context = await findByReference(api, reference, options)
    pins.set(reference, `${referenceOf(context)}@${context.version}`)
  }
  const services = definition.services.map((service) => {
    const context = pins.get(service.context ?? '')
    return context === undefined ? service : { ...service, context }
  })
  return { ...definition, services }
}

/** How the contexts of a definition are looked up. */
export interface RunningOptions extends CallOptions {
  /** The definition that is deployed. Its agents have its contexts, which may be withdrawn or gone since. */
  readonly running: ClusterDefinition | undefined
}

/** Contexts that a definition names, but for those that are deployed at this very version. */
function newContexts({ services }: ClusterDefinition, running: ClusterDefinition | undefined): ReadonlySet<string> {
  const deployed = new Set(running?.services.flatMap(({ context }) => context ?? []))
  const isDeployed = (reference: string) => deployed.has(reference) && readContextName(reference)?.version !== undefined
  return new Set(services.flatMap(({ context }) => context ?? []).filter((reference) => !isDeployed(reference)))
}

/** What `packParcel` needs. */
export interface PackOptions extends CallOptions {
  /** With pinned contexts. */
  readonly definition: ClusterDefinition
  /** The last parcel: its seed stays, and so do texts that it has already. */
  readonly previous: ParcelContents | undefined
  /** Asked for each sealed context that is new. */
  readonly open: OpenContext
  readonly random: RandomBytes
}

/**
 * Collects the contexts of a cluster as plain text.
 *
 * @throws {DeployError} unknown-context, unknown-service, parameters-missing; whatever `open` throws
 */
export async function packParcel(api: ApiClient, options: PackOptions): Promise<ParcelContents> {
  const { definition, previous, open, random, signal } = options
  const contexts: ParcelContents['contexts'] = []
  for (const reference of new Set(definition.services.flatMap(({ context }) => context ?? []))) {
    const known = previous?.contexts.find((context) => context.reference === reference)
    if (known !== undefined) {
      contexts.push(known)
      continue
    }
    const { stored, ...found } = await loadContext(api, reference, { signal })
    contexts.push({ reference, ...found, text: isPlain(stored) ? stored.body : await open(stored) })
  }
  requireKnownReferences(definition, contexts)
  requireFilledIn(definition, contexts)
  return { contexts, seed: previous?.seed ?? encodeBase64url(random.bytes(32)) }
}

/**
 * Checks what contexts want from other services, before the cluster is deployed. Sealed ones are passed over: they are
 * checked when they are opened for that.
 *
 * @throws {DeployError} unknown-context, unknown-service, parameters-missing
 */
export async function checkContexts(
  api: ApiClient,
  definition: ClusterDefinition,
  { running, ...options }: RunningOptions,
): Promise<void> {
  for (const reference of newContexts(definition, running)) {
    const { stored, ...found } = await loadContext(api, reference, options)
    if (!isPlain(stored)) continue
    const contexts = [{ reference, ...found, text: stored.body }]
    requireKnownReferences(definition, contexts)
    requireFilledIn(definition, contexts)
  }
}

/**
 * Seals a parcel to the agents of a cluster and to its owner's clients.
 *
 * @throws {OrderError} too-large - the contexts together are above what the coordinator passes on
 */
export async function sealParcel(parcel: Parcel, recipients: readonly string[]): Promise<string> {
  return await sealFor([...new Set(recipients)], new TextEncoder().encode(JSON.stringify(parcel)))
}

/** Opens a stored parcel with the key of an owner's client. @throws {DeployError} secrets-sealed */
export async function openParcel(identity: Secret, sealed: string): Promise<Parcel> {
  try {
    const parcel = decodeJson(Parcel, await openSealed(identity, sealed))
    if (parcel !== undefined) return parcel
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
  }
  throw new DeployError('secrets-sealed', 'The secrets of this cluster cannot be opened here', {
    hint: 'Deploy it where you did before, after letting this command line in there. Or draw new secrets: deploy with --new-secrets.',
  })
}

async function loadContext(api: ApiClient, reference: string, options: CallOptions) {
  const { id, name, version } = await findByReference(api, reference, options)
  return { id, name, version, stored: await api.contexts.version(id, version, options) }
}

function isPlain({ format, body }: ContextVersion): boolean {
  return format === 'plain' && !isSealed(body)
}

/** @throws {DeployError} unknown-context */
async function findByReference(api: ApiClient, reference: string, options: CallOptions) {
  const wanted = readContextName(reference)
  const found = wanted === undefined ? undefined : await findContext(api, wanted, options)
  const hint = 'Publish it, or change the definition.'
  if (wanted === undefined || found === undefined) {
    const message = `You have no context "${reference}", which a service needs`
    throw new DeployError('unknown-context', message, { hint })
  }
  if (!includesRight(found.right, 'use')) {
    const message = `You may read "${reference}", but not use it`
    throw new DeployError('unknown-context', message, { hint: 'Ask its owner, or make a copy of your own.' })
  }
  const { owner, version = found.latest.version } = wanted
  if (version > found.latest.version) {
    const message = `"${found.name}" has no version ${version}; its latest is ${found.latest.version}`
    throw new DeployError('unknown-context', message, { hint })
  }
  return { id: found.id, owner, name: found.name, version }
}
