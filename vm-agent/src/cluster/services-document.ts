import type { ServiceList } from '@muster/mesh/directory/render-environment.ts'
import type { Endpoint } from '@muster/mesh/mesh.ts'
import { cacheFormat, decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { Timestamp } from '@muster/protocol/wire/common.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'

/** Maximum numbers of services and of instances per service. Beyond them, the document sets `isCut`. */
const MAX_SERVICES = 256
const MAX_ENDPOINTS = 16

const ShownEndpoint = Type.Object({
  owner: Type.String(),
  cloud: Type.String(),
  address: Type.String(),
  ports: Type.Array(Type.Object({ name: Type.String(), port: Type.Integer() })),
  health: Type.Union([Type.Literal('unknown'), Type.Literal('passing'), Type.Literal('failing')]),
  status: Type.Union([Type.Literal('alive'), Type.Literal('suspect'), Type.Literal('gone'), Type.Literal('left')]),
  isDemoted: Type.Boolean(),
  changedAt: Timestamp,
})
const ShownService = Type.Object({ service: Type.String(), endpoints: Type.Array(ShownEndpoint) })
const ServicesDocument = Type.Object({
  version: Type.Literal(1),
  cluster: Type.String(),
  /** Incremented on each change. */
  generation: Type.Integer({ minimum: 1 }),
  /** Whether this is the last known state, because the agent is not currently connected to the cluster. */
  isStale: Type.Boolean(),
  isCut: Type.Boolean(),
  changedAt: Timestamp,
  services: Type.Array(ShownService),
})

/** Content of `services.json`: all services of a cluster, each with its best instance first. */
export type ServicesDocument = Static<typeof ServicesDocument>

/** The services that the agent sees now. */
export interface SeenServices {
  readonly cluster: string
  readonly services: ServiceList
  /** Whether the agent is currently an active member. */
  readonly isFollowing: boolean
  /** Whether the agent has seen any service since it started. Until then, an empty list means "unknown". */
  readonly hasKnownAny: boolean
}

/**
 * Returns the updated document, or `previous` itself if nothing changed. Instances carry the time of their last change
 * rather than an age, which would change constantly. The previous services are kept and marked stale while the agent is
 * not a member, and after a start until it sees any service.
 * @param now - epoch milliseconds
 */
export function nextServicesDocument(
  previous: ServicesDocument | undefined,
  seen: SeenServices,
  now: number,
): ServicesDocument {
  const known = previous?.cluster === seen.cluster ? previous : undefined
  const isKept = known !== undefined && !(seen.isFollowing && seen.hasKnownAny)
  const content = {
    cluster: seen.cluster,
    isStale: !seen.isFollowing || isKept,
    isCut: isKept ? known.isCut : isCut(seen.services),
    services: isKept ? known.services : shownServices(seen.services, known, now),
  }
  if (previous !== undefined && isSameContent(previous, content)) return previous
  const generation = (previous?.generation ?? 0) + 1
  return { version: 1, generation, changedAt: isoTime(now), ...content }
}

/** Encodes the document with one service per line. */
export function encodeServicesDocument(document: ServicesDocument): string {
  const { version, cluster, generation, isStale, isCut: cut, changedAt, services } = document
  const head = JSON.stringify({ version, cluster, generation, isStale, isCut: cut, changedAt }).slice(0, -1)
  const rows = services.map((service) => `  ${JSON.stringify(service)}`).join(',\n')
  return `${head},"services":[${rows === '' ? '' : `\n${rows}\n`}]}\n`
}

/** It is rewritten from the service directory. */
const FORMAT = cacheFormat('vm-agent/services', ServicesDocument)

/** Decodes a document written by an earlier run; undefined if it is invalid. */
export function decodeServicesDocument(text: string): ServicesDocument | undefined {
  return decodeStored(FORMAT, text, 'services.json')
}

function isCut(services: ServiceList): boolean {
  return services.length > MAX_SERVICES || services.some(({ endpoints }) => endpoints.length > MAX_ENDPOINTS)
}

function shownServices(services: ServiceList, known: ServicesDocument | undefined, now: number) {
  const before = new Map(known?.services.map(({ service, endpoints }) => [service, endpoints]))
  return services.slice(0, MAX_SERVICES).map(({ service, endpoints }) => ({
    service,
    endpoints: endpoints.slice(0, MAX_ENDPOINTS).map((endpoint) => {
      const shown = { ...shownEndpoint(endpoint), changedAt: isoTime(now) }
      const old = before.get(service)?.find(({ owner }) => owner === endpoint.owner)
      return old !== undefined && isSameContent(old, shown) ? old : shown
    }),
  }))
}

function shownEndpoint({ owner, cloud, address, ports, health, status, isDemoted }: Endpoint) {
  return { owner, cloud, address, ports: ports.map(({ name, port }) => ({ name, port })), health, status, isDemoted }
}

function isSameContent(left: object, right: object): boolean {
  const ignored = { version: undefined, generation: undefined, changedAt: undefined }
  return Value.Equal({ ...left, ...ignored }, { ...right, ...ignored })
}
