import type { CatalogFlavor } from '@muster/protocol/wire/clusters/clouds.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { planHome } from '../../src/planning/plan-home.ts'

const flavor = { name: 'small' } as CatalogFlavor

/** The head is in the first cloud. No worker is running yet. */
function messagesOf(
  names: readonly string[],
  home: ClusterDefinition['home'],
  deployed?: Pick<ClusterDefinition, 'home'>,
  withContainers?: string,
) {
  const imageIn = (cloud: string) => ({ id: 'i', name: 'i', tags: cloud === withContainers ? ['container'] : [] })
  const definition: ClusterDefinition = {
    services: [
      { name: 'head', kind: 'singleton', volumes: [{ name: 'home', sizeGiB: 1 }] },
      { name: 'worker', kind: 'scalable' },
    ],
    clouds: names.map((name) => ({ name })),
    ...(home && { home }),
  }
  const machines = names.flatMap((cloud, index) => [
    { service: 'head', cloud, flavor, image: imageIn(cloud), count: index === 0 ? 1 : 0 },
    { service: 'worker', cloud, flavor, image: imageIn(cloud), count: 0 },
  ])
  return planHome(definition, { machines, driverOf: () => 'incus', running: { definition: deployed } }).map(
    ({ message }) => message,
  )
}

test('the plan names the far workers, and everybody who could read the home', () => {
  expect(messagesOf(['a', 'b', 'c'], { volume: 'home' })).toEqual([
    expect.stringMatching(/^Workers in b and c are far from their home in a/),
    'Whoever owns or operates a, b, and c could read and change every file in the home',
  ])
  expect(messagesOf(['a'], { volume: 'home' })).toEqual([expect.stringMatching(/^Whoever owns or operates a could/)])
  expect(messagesOf(['a', 'b'], { share: 'nfs:/home' })[0]).toMatch(/must all reach nfs:\/home/)
  expect(messagesOf(['a', 'b'], undefined)).toEqual([])
})

test('the plan warns when a running cluster gets another home, or loses it', () => {
  const isChange = (message: string) => message.includes('another /home')
  const deployed = { home: { volume: 'home' } }
  expect(messagesOf(['a'], { volume: 'home' }, deployed).some(isChange)).toBe(false)
  expect(messagesOf(['a'], { mounted: true }, deployed).some(isChange)).toBe(true)
  expect(messagesOf(['a'], undefined, deployed).some(isChange)).toBe(true)
})

test('containers share a home volume only within one cloud', () => {
  const about = (clouds: readonly string[], home: ClusterDefinition['home'], withContainers: string) =>
    messagesOf(clouds, home, undefined, withContainers).filter((message) => message.includes('container'))
  expect(about(['a', 'b'], { volume: 'home' }, 'a')).toEqual([expect.stringContaining('cannot serve the home to b')])
  expect(about(['a', 'b'], { volume: 'home' }, 'b')).toEqual([expect.stringContaining('in b can mount the home only')])
  expect(about(['a'], { volume: 'home' }, 'a')).toEqual([])
  expect(about(['a', 'b'], { mounted: true }, 'a')).toEqual([])
})
