import { expect, test } from 'vitest'
import { formatLiveMachines } from '../../src/clusters/machine-progress.ts'

test('a large cluster shows the machines that it waits for, and none of their escape sequences', () => {
  const machines = Array.from({ length: 100 }, (_, slot) => ({
    name: `worker-${slot}`,
    state: slot === 70 ? ('starting' as const) : ('ready' as const),
    reason: 'booting\u001b[2J',
    since: '1970-01-01T00:00:00Z',
  }))
  const lines = formatLiveMachines(machines, 12_000)
  expect(lines).toEqual([expect.stringMatching(/^worker-70 +starting +12 s +booting/), 'and 99 more'])
  expect(lines.join()).not.toContain('\u001b')
})
