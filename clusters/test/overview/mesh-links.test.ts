import { expect, test } from 'vitest'
import { formatMeshLink, listMeshLinks } from '../../src/overview/mesh-links.ts'

test("a cloud's link counts those of its members that are in the mesh now", () => {
  const links = listMeshLinks(
    ['north', 'south', 'west'],
    [
      { peer: 'coordinator', cloud: '', role: 'coordinator', status: 'alive' },
      { peer: 'north', cloud: 'north', role: 'cloud-agent', status: 'alive' },
      { peer: 'head', cloud: 'north', role: 'demand-owner', status: 'alive' },
      { peer: 'old', cloud: 'north', role: 'fixed', status: 'left' },
      { peer: 'south', cloud: 'south', role: 'cloud-agent', status: 'suspect' },
      { peer: 'proxy', cloud: 'south', role: 'fixed', status: 'alive' },
      { peer: 'west', cloud: 'west', role: 'cloud-agent', status: 'gone' },
    ],
    [
      { peer: 'head', cloud: 'north', state: 'ready' },
      { peer: 'busy', cloud: 'north', state: 'ready' },
      { peer: 'silent', cloud: 'north', state: 'unreachable' },
      { peer: 'off', cloud: 'north', state: 'stopped' },
      { cloud: 'north', state: 'starting' },
      { peer: 'unconfirmed', cloud: 'south', state: 'ready' },
    ],
  )
  expect(links.map((link) => `${link.cloud}: ${formatMeshLink(link)}`)).toEqual([
    'north: cloud agent, 2 machines, 1 not responding',
    'south: 1 machine, 1 not responding',
  ])
})
