import type { Endpoint } from './resolve.ts'

/** A change in the endpoints of one service, ignoring ages. */
export interface EndpointDiff {
  readonly service: string
  readonly added: readonly Endpoint[]
  readonly removed: readonly Endpoint[]
  /** Same owner, but another address, port or state. */
  readonly changed: readonly Endpoint[]
  /** Whether the best endpoint, which programs use, has a new address or ports. */
  readonly isFirstChanged: boolean
  /** The new endpoints, best first. */
  readonly endpoints: readonly Endpoint[]
}

/** Compares two endpoint lists. Returns undefined if they are equal except for ages. */
export function diffEndpoints(
  service: string,
  before: readonly Endpoint[],
  after: readonly Endpoint[],
): EndpointDiff | undefined {
  const old = new Map(before.map((endpoint) => [endpoint.owner, endpoint]))
  const now = new Set(after.map(({ owner }) => owner))
  const added = after.filter(({ owner }) => !old.has(owner))
  const removed = before.filter(({ owner }) => !now.has(owner))
  const changed = after.filter((endpoint) => {
    const known = old.get(endpoint.owner)
    return known !== undefined && !isSameEndpoint(known, endpoint)
  })
  const isReordered = after.some(({ owner }, index) => before[index]?.owner !== owner)
  if (added.length + removed.length + changed.length === 0 && !isReordered) return undefined
  const isFirstChanged = socketKeyOf(before[0]) !== socketKeyOf(after[0])
  return { service, added, removed, changed, isFirstChanged, endpoints: after }
}

function isSameEndpoint(left: Endpoint, right: Endpoint): boolean {
  return (
    socketKeyOf(left) === socketKeyOf(right) &&
    left.status === right.status &&
    left.health === right.health &&
    left.isDemoted === right.isDemoted &&
    left.cloud === right.cloud
  )
}

function socketKeyOf(endpoint: Endpoint | undefined): string {
  if (endpoint === undefined) return ''
  return JSON.stringify([endpoint.address, endpoint.ports.map(({ name, port }) => [name, port])])
}
