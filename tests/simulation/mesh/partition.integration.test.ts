import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'
import { waitFor } from './scenarios.ts'
import { createWorld } from './world.ts'

test('one side of a partition detects the loss of a server that none of its members was connected to', () => {
  const world = createWorld({ seed: 1, workersPerCloud: 1 })
  const side = ['b-proxy-0', 'b-worker-0']
  const status = () => world.node('b-proxy-0').member.statusOf('a-proxy-0')
  for (const id of side) world.network.links.cut(id, 'a-proxy-0')
  world.advance(MINUTE_MS)
  expect(status()).toBe('alive')

  world.network.links.split([side])
  world.advance(MINUTE_MS)
  expect(status()).toBeOneOf(['suspect', 'gone'])

  world.network.links.heal()
  expect(waitFor(world, () => status() === 'alive')).toBeLessThanOrEqual(MINUTE_MS)
})
