import { expect, test } from 'vitest'
import { findHolder } from '../../../src/clusters/members/find-holder.ts'
import { COORDINATOR, memberAt } from '../sample-mesh.ts'

const near = memberAt('cern', 'web', 0)
const far = memberAt('torino', 'worker', 2, { status: 'gone', lastSeenAgoMs: 90_000 })
const silent = memberAt('cern', 'worker', 10, { status: 'suspect' })
const all = [silent, far, near, COORDINATOR]

test('the holder of a slot is also found by its generation', () => {
  const position = { service: 'worker', cloud: 'torino', slot: 2, generation: 0 }
  const mesh = { members: all }
  expect(findHolder(mesh, position)).toBe(far)
  expect(findHolder(mesh, { ...position, generation: 1 })).toBeUndefined()
  expect(findHolder(undefined, position)).toBeUndefined()
})
