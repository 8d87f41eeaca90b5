import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { isServing, type Place } from '../places/place.ts'

/** A service that is not started, since another one has joined and does not work. */
interface Blocked {
  readonly service: string
  readonly needed: ClusterService
}

/** Probes pass within seconds of a start; contexts may need longer. */
const PATIENCE_MS = 90_000

/**
 * Notices services that wait in vain for another one.
 *
 * @returns what is new, in words for people; each is said once, and again after the service has worked
 */
export function createDependencyWatch() {
  const since = new Map<string, { readonly at: number; isTold: boolean }>()
  return (
    deployment: Deployment,
    isReady: (service: string) => boolean,
    places: readonly Place[],
    now: number,
  ): readonly string[] => {
    const blocked = blockedServices(deployment, isReady, places)
    const keyOf = ({ service, needed }: Blocked) => `${deployment.cluster} ${service} ${needed.name}`
    const keys = new Set(blocked.map(keyOf))
    for (const key of since.keys()) {
      if (key.startsWith(`${deployment.cluster} `) && !keys.has(key)) since.delete(key)
    }
    return blocked.flatMap((one) => {
      const known = since.get(keyOf(one)) ?? { at: now, isTold: false }
      since.set(keyOf(one), known)
      if (known.isTold || now - known.at < PATIENCE_MS) return []
      known.isTold = true
      return [`${one.service} is not started: it needs ${one.needed.name}, ${whyNot(one.needed)}`]
    })
  }
}

function blockedServices(
  { definition, machines, cloud }: Deployment,
  isReady: (service: string) => boolean,
  places: readonly Place[],
): readonly Blocked[] {
  const countOf = (name: string) => machines.find((one) => one.service === name && one.cloud === cloud)?.count ?? 0
  const own = (name: string) => places.filter((place) => place.slot.service === name && isServing(place))
  const hasJoined = (name: string) => own(name).length > 0 && own(name).every(({ phase }) => phase === 'joined')
  return definition.services.flatMap(({ name, dependsOn = [] }) => {
    if (own(name).length >= countOf(name)) return []
    return definition.services
      .filter((needed) => dependsOn.includes(needed.name) && hasJoined(needed.name) && !isReady(needed.name))
      .map((needed) => ({ service: name, needed }))
  })
}

function whyNot({ provides = [] }: ClusterService): string {
  const ports = provides.filter(({ probe }) => probe !== undefined).map(({ name, port }) => `${name} (${port})`)
  if (ports.length === 0) return 'whose context is not applied'
  return `whose port ${ports.join(' or ')} does not pass its probe`
}
