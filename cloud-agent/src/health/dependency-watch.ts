import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type InstanceRecord, isActive } from '../lifecycle/instance-record.ts'

/** A service that cannot start because a dependency has joined but is not ready. */
interface Blocked {
  readonly service: string
  readonly needed: ClusterService
}

/** Grace period before a blocked service is reported. Probes pass within seconds, but contexts can take longer. */
const GRACE_PERIOD_MS = 90_000

/**
 * Detects services that are stuck waiting for a dependency.
 *
 * @returns a function that yields new event messages; each is emitted once, and again only if the dependency recovered
 * in between
 */
export function createDependencyWatch() {
  const since = new Map<string, { readonly at: number; isReported: boolean }>()
  return (
    deployment: Deployment,
    isReady: (service: string) => boolean,
    records: readonly InstanceRecord[],
    now: number,
  ): readonly string[] => {
    const blocked = blockedServices(deployment, isReady, records)
    const keyOf = ({ service, needed }: Blocked) => `${deployment.cluster} ${service} ${needed.name}`
    const keys = new Set(blocked.map(keyOf))
    for (const key of since.keys()) {
      if (key.startsWith(`${deployment.cluster} `) && !keys.has(key)) since.delete(key)
    }
    return blocked.flatMap((item) => {
      const known = since.get(keyOf(item)) ?? { at: now, isReported: false }
      since.set(keyOf(item), known)
      if (known.isReported || now - known.at < GRACE_PERIOD_MS) return []
      known.isReported = true
      return [`${item.service} cannot start: it depends on ${item.needed.name}, ${whyNotReady(item.needed)}`]
    })
  }
}

function blockedServices(
  { definition, machines, cloud }: Deployment,
  isReady: (service: string) => boolean,
  records: readonly InstanceRecord[],
): readonly Blocked[] {
  const countOf = (name: string) => machines.find((item) => item.service === name && item.cloud === cloud)?.count ?? 0
  const own = (name: string) => records.filter((record) => record.slot.service === name && isActive(record))
  const hasJoined = (name: string) => own(name).length > 0 && own(name).every(({ phase }) => phase === 'joined')
  return definition.services.flatMap(({ name, dependsOn = [] }) => {
    if (own(name).length >= countOf(name)) return []
    return definition.services
      .filter((needed) => dependsOn.includes(needed.name) && hasJoined(needed.name) && !isReady(needed.name))
      .map((needed) => ({ service: name, needed }))
  })
}

function whyNotReady({ provides = [] }: ClusterService): string {
  const ports = provides.filter(({ probe }) => probe !== undefined).map(({ name, port }) => `${name} (${port})`)
  if (ports.length === 0) return 'whose context has not been applied'
  return `whose port ${ports.join(' or ')} is failing its probe`
}
