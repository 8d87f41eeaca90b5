import type { Endpoint } from '@muster/mesh/internal/directory/resolve.ts'
import { signAsOwner } from '@muster/mesh/simulator/owner.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { type PlaceholderMesh, placeholderValues } from '@muster/vm-agent/cluster/placeholder-values.ts'
import { describe, expect, test } from 'vitest'

const definition = signAsOwner({
  cluster: `clu_${'1'.repeat(26)}`,
  name: 'analysis',
  version: 1,
  coordinator: createIdentity(new Uint8Array(32)).peer,
  clouds: [],
  services: [
    { name: 'worker', kind: 'scalable', ownsDemand: false },
    { name: 'proxy', kind: 'per-cloud', ownsDemand: false, provides: [{ name: 'http', port: 3128 }] },
    { name: 'head', kind: 'singleton', ownsDemand: true },
  ],
})

function endpoint(service: string, address: string, change: Partial<Endpoint> = {}): Endpoint {
  const ports = [{ name: 'http', port: 3128 }]
  return {
    service,
    owner: address,
    cloud: 'a',
    address,
    ports,
    health: 'passing',
    status: 'alive',
    isDemoted: false,
    ageMs: 0,
    ...change,
  }
}

function meshWith(endpoints: readonly Endpoint[], isKnown = true): PlaceholderMesh {
  return {
    cluster: 'clu_1',
    definition: () => (isKnown ? definition : undefined),
    membership: () => undefined,
    services: () => [...new Set(endpoints.map(({ service }) => service))],
    resolve: (service) => endpoints.filter((one) => one.service === service),
  }
}

const valuesOf = (mesh: PlaceholderMesh) => Object.fromEntries(placeholderValues(mesh, '10.0.0.9').values)

describe('the placeholder values of a cluster', () => {
  test("use each service's best instance and ports, with the first fixed one also under the legacy name", () => {
    expect(
      valuesOf(meshWith([endpoint('proxy', '10.0.0.1'), endpoint('proxy', '10.0.0.2'), endpoint('head', 'fd00::1')])),
    ).toEqual({
      'cluster.id': 'clu_1',
      'cluster.name': 'analysis',
      'self.address': '10.0.0.9',
      'service.proxy.address': '10.0.0.1',
      'service.proxy.http': '10.0.0.1:3128',
      'service.head.address': 'fd00::1',
      'service.head.http': '[fd00::1]:3128',
      'first-service.address': '10.0.0.1',
    })
  })

  test('skip failing or departed instances as long as a better one exists', () => {
    const failing = endpoint('head', '10.0.0.1', { health: 'failing' })
    const gone = endpoint('head', '10.0.0.2', { status: 'gone' })
    expect(valuesOf(meshWith([failing, gone, endpoint('head', '10.0.0.3')]))['service.head.address']).toBe('10.0.0.3')
    expect(valuesOf(meshWith([failing, gone]))['service.head.address']).toBe('10.0.0.1')
  })

  test('include the services in the definition before any member provides them', () => {
    const { known, values } = placeholderValues(meshWith([]), undefined)
    expect(known).toContain('service.proxy.http')
    expect(known).not.toContain('service.worker.address')
    expect(values.get('first-service.address')).toBeUndefined()
  })

  test('are minimal until the definition is known', () => {
    expect(valuesOf(meshWith([], false))).toEqual({ 'cluster.id': 'clu_1', 'self.address': '10.0.0.9' })
  })
})
