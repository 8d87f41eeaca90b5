import { expect, test } from 'vitest'
import { formatUsedBy } from '../../src/contexts/used-by.ts'

const cluster = (name: string, context: string) => ({
  name,
  definition: { services: [{ name: 'worker', kind: 'scalable' as const, context }], clouds: [] },
})
const CLUSTERS = [cluster('farm', 'worker@3'), cluster('other', 'bob/worker')]

test('a context is used by machines that were paired, and by clusters whose definition names it', () => {
  const worker = { name: 'worker', uses: [] }
  expect(formatUsedBy(worker, [])).toBe('')
  expect(formatUsedBy(worker, CLUSTERS)).toBe('cluster farm')
  expect(formatUsedBy({ ...worker, owner: 'bob' }, CLUSTERS)).toBe('cluster other')
  expect(formatUsedBy({ ...worker, othersMachineCount: 3 }, CLUSTERS)).toBe('cluster farm, 3 machines of other users')
  const uses = [
    { version: 3, machineCount: 1 },
    { version: 2, machineCount: 1 },
  ]
  const more = [...CLUSTERS, cluster('night', 'worker')]
  expect(formatUsedBy({ ...worker, uses }, more)).toBe('2 machines, 2 clusters')
  expect(formatUsedBy({ ...worker, name: 'head', uses }, more)).toBe('2 machines')
})
