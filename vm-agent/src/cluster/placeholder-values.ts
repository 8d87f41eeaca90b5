import { MASTER_NAME, SECRET_PREFIX } from '@muster/contexts/parameters/placeholder-forms.ts'
import type { PlaceholderSource } from '@muster/contexts/plan/placeholders.ts'
import type { Endpoint, Mesh } from '@muster/mesh/mesh.ts'
import { hostPort, overlayAddress } from '@muster/protocol/network/addresses.ts'
import { machineNameIn } from '@muster/protocol/network/machine-name.ts'
import type { Assignment } from '@muster/protocol/wire/clusters/assignments.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'

/** The part of a mesh that provides placeholder values. */
export type PlaceholderMesh = Pick<Mesh, 'cluster' | 'definition' | 'membership' | 'resolve' | 'services'>

/**
 * Returns the current values of all placeholders. Each service resolves to its best healthy instance, or to the best
 * known one if none is healthy.
 * @param ownAddress - the value of `{{self.address}}` without an overlay network
 */
export function placeholderValues(
  mesh: PlaceholderMesh,
  ownAddress: string | undefined,
): Extract<PlaceholderSource, { kind: 'cluster' }> {
  const definition = mesh.definition()
  const values = new Map<string, string>([['cluster.id', mesh.cluster]])
  const set = (name: string, value: string | undefined) => void (value !== undefined && values.set(name, value))
  set('cluster.name', definition?.name)
  const slot = mesh.membership()?.slot
  set('self.address', (definition?.network && slot && overlayAddress(definition.network, slot)) ?? ownAddress)
  set('self.name', slot && machineNameIn(definition, slot))
  set('self.cloud', slot?.cloud)
  set('self.service', slot?.service)
  set('self.slot', slot === undefined ? undefined : `${slot.slot}`)
  for (const service of mesh.services()) {
    const best = bestOf(mesh.resolve(service))
    if (best === undefined) continue
    // Set the ports first, so that a port named "address" cannot override the address.
    for (const port of best.ports) set(`service.${service}.${port.name}`, hostPort(best.address, port.port))
    set(`service.${service}.address`, best.address)
  }
  const first = definition?.services.find(({ kind }) => kind !== 'scalable')
  set(MASTER_NAME, first === undefined ? undefined : values.get(`service.${first.name}.address`))
  return { kind: 'cluster', values, known: knownNames(mesh, [...values.keys()]) }
}

/** Adds an assignment's secrets and setup to a placeholder source. */
export function withAssignment(
  source: PlaceholderSource,
  assignment: Pick<Assignment, 'secrets' | 'setup'> | undefined,
): PlaceholderSource {
  if (source.kind !== 'cluster' || assignment === undefined) return source
  const { secrets, setup } = assignment
  const named = Object.entries(secrets).map(([name, value]) => [`${SECRET_PREFIX}${name}`, value] as const)
  const values = new Map([...source.values, ...named])
  return { ...source, values, known: [...new Set([...source.known, ...values.keys()])], ...withoutUndefined({ setup }) }
}

function bestOf(endpoints: readonly Endpoint[]): Endpoint | undefined {
  return endpoints.find(({ status, health }) => status !== 'gone' && health !== 'failing') ?? endpoints[0]
}

/** Returns the placeholder names that the definition declares or that have a value. */
function knownNames(mesh: PlaceholderMesh, present: readonly string[]): readonly string[] {
  const services = (mesh.definition()?.services ?? []).filter(({ kind }) => kind !== 'scalable')
  const promised = services.flatMap(({ name, provides }) => [
    `service.${name}.address`,
    ...(provides ?? []).map((port) => `service.${name}.${port.name}`),
  ])
  const own = ['cluster.name', 'self.address', 'self.cloud', 'self.name', 'self.service', 'self.slot']
  return [...new Set([...promised, ...own, MASTER_NAME, ...present])].sort()
}
