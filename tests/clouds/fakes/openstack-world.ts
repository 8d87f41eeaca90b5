import type { PlayedMachines } from './fake-machines.ts'

/** What a server was ordered with; see `POST /servers`. */
export interface ServerOrder {
  readonly name: string
  readonly imageRef: string
  readonly flavorRef: string
  readonly user_data: string
  readonly tags: readonly string[]
  readonly port: string
}

/** A port of neutron. */
export interface PlayedPort {
  readonly id: string
  readonly name: string
  readonly address: string
}

/** An address that is reached from outside. */
export interface PlayedAddress {
  readonly id: string
  readonly port_id: string
  readonly description: string
  readonly floating_ip_address: string
}

/** Everything in the played project. */
export interface OpenstackWorld {
  readonly machines: PlayedMachines<ServerOrder>
  readonly ports: Map<string, PlayedPort>
  readonly addresses: Map<string, PlayedAddress>
  /** Whether there are addresses outside. */
  hasRouters: boolean
  /** The one that is valid. */
  token: string
  /** What everybody is in the project. */
  role: string
}

/** One request of a client that has signed in. */
export interface OpenstackCall {
  /** What the groups of its path have matched. */
  readonly parts: readonly string[]
  readonly query: URLSearchParams
  readonly body: Readonly<Record<string, unknown>>
  /** Minor number of nova's microversion. */
  readonly microversion: number
}

/** A status, and a body that becomes JSON. */
export interface OpenstackReply {
  readonly status: number
  readonly body?: unknown
}

/** Answers one kind of request. */
export type Handler = (world: OpenstackWorld, call: OpenstackCall) => OpenstackReply

/** An answer that is no success. */
export class Refusal extends Error {
  readonly status: number
  /** The key that holds the message: `badRequest`, `NeutronError`. */
  readonly kind: string

  constructor(status: number, kind: string, message: string) {
    super(message)
    this.status = status
    this.kind = kind
  }
}

/** Ids as OpenStack gives them. */
export function uuid(kind: string, number: number): string {
  return `${kind.padStart(8, '0')}-0000-4000-8000-${String(number).padStart(12, '0')}`
}

/** A body with no other fields than these; others are refused as nova does it. */
export function fieldsOf(value: unknown, known: readonly string[]): Readonly<Record<string, unknown>> {
  const fields = typeof value === 'object' && value !== null ? { ...value } : {}
  const unknown = Object.keys(fields).find((name) => !known.includes(name))
  if (unknown === undefined) return fields
  throw new Refusal(400, 'badRequest', `Additional properties are not allowed ('${unknown}' was unexpected)`)
}

/** A page behind the `marker`, with a link that leads nowhere: clients of a private address get such. */
export function pageOf<T extends { readonly id: string }>(
  { machines }: OpenstackWorld,
  key: string,
  rows: readonly T[],
  query: URLSearchParams,
): OpenstackReply {
  const marker = query.get('marker')
  const invented = (number: number) => ({ id: uuid('f', number), status: 'BUILD' })
  const start = marker === null ? 0 : machines.isEndless ? Number(marker.slice(-12)) + 1 : indexAfter(rows, marker)
  const page = machines.page<object>(rows, start, Number(query.get('limit') ?? 1000), invented)
  const hasMore = machines.isEndless || start + page.length < rows.length
  const links = [{ rel: 'next', href: `http://controller.invalid/${key}?marker=x` }]
  return { status: 200, body: { [key]: page, ...(hasMore ? { [`${key}_links`]: links } : {}) } }
}

function indexAfter(rows: readonly { readonly id: string }[], marker: string): number {
  const at = rows.findIndex(({ id }) => id === marker)
  if (at < 0) throw new Refusal(400, 'badRequest', `marker [${marker}] not found`)
  return at + 1
}
