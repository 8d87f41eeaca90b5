import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type InstanceRecord, isActive } from '../lifecycle/instance-record.ts'

/** A service that cannot start because a dependency has joined but is not ready. */
interface BlockedService {
  readonly service: string
  readonly dependency: ClusterService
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
  const blockedSince = new Map<string, { readonly at: number; isReported: boolean }>()
  return (
    deployment: Deployment,
    isReady: (service: string) => boolean,
    records: readonly InstanceRecord[],
    now: number,
  ): readonly string[] => {
    const blocked = blockedServices(deployment, isReady, records)
    const keyOf = ({ service, dependency }: BlockedService) => `${deployment.cluster} ${service} ${dependency.name}`
    const keys = new Set(blocked.map(keyOf))
    for (const key of blockedSince.keys()) {
      if (key.startsWith(`${deployment.cluster} `) && !keys.has(key)) blockedSince.delete(key)
    }
    return blocked.flatMap((item) => {
      const entry = blockedSince.get(keyOf(item)) ?? { at: now, isReported: false }
      blockedSince.set(keyOf(item), entry)
      if (entry.isReported || now - entry.at < GRACE_PERIOD_MS) return []
      entry.isReported = true
      return [`${item.service} cannot start: it depends on ${item.dependency.name}, ${whyNotReady(item.dependency)}`]
    })
  }
}

function blockedServices(
  { definition, machines, cloud }: Deployment,
  isReady: (service: string) => boolean,
  records: readonly InstanceRecord[],
): readonly BlockedService[] {
  const countOf = (name: string) => machines.find((item) => item.service === name && item.cloud === cloud)?.count ?? 0
  const activeRecordsOf = (name: string) => records.filter((record) => record.slot.service === name && isActive(record))
  const hasJoined = (name: string) =>
    activeRecordsOf(name).length > 0 && activeRecordsOf(name).every(({ phase }) => phase === 'joined')
  return definition.services.flatMap(({ name, dependsOn = [] }) => {
    if (activeRecordsOf(name).length >= countOf(name)) return []
    return definition.services
      .filter(
        (dependency) => dependsOn.includes(dependency.name) && hasJoined(dependency.name) && !isReady(dependency.name),
      )
      .map((dependency) => ({ service: name, dependency }))
  })
}

function whyNotReady({ provides = [] }: ClusterService): string {
  const ports = provides.filter(({ probe }) => probe !== undefined).map(({ name, port }) => `${name} (${port})`)
  if (ports.length === 0) return 'whose context has not been applied'
  return `whose port ${ports.join(' or ')} is failing its probe`
}
