import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { portableRsyncOptions } from '@muster/runtime/workstation/platform.ts'
import { expect, test } from 'vitest'
import { transfer } from '../src/cluster/transfer.ts'
import { createLaptop } from './laptop.ts'

test.each([
  ['at the same byte', [5, 5, 5, 5], true, /same byte.*: deflate/],
  ['further on each time', [5, 6, 7, 8], true, /done/],
  ['during an outage', [5, 5, 5, 5], false, /done/],
])('a transfer that fails %s', async (_, positions, hasLogin, outcome) => {
  const { deps, root } = createLaptop()
  const lost = new CliError('cluster-unreachable', 'Cannot reach lab: deflate')
  const connection = {
    host: 'lab',
    execute: () => (hasLogin ? Promise.resolve() : Promise.reject(lost)),
    async rsync(_args: unknown, { onLine }: { onLine(line: string): void }) {
      const position = positions.shift()
      for (const line of ['big.dat', '', `  ${position ?? 9}  50%  1MB/s`]) onLine(line)
      if (position !== undefined) throw lost
    },
  }
  const hurried = { ...deps, clock: { ...deps.clock, sleep: async () => {} } }
  const done = transfer(hurried, connection as never, { label: '', args: [], folder: root, expectedBytes: 9 })
  expect(await done.then(() => 'done', String)).toMatch(outcome)
})

test("Apple's rsync does not compress", () => {
  expect(portableRsyncOptions({ platform: 'macos' })).not.toContain('-z')
  expect(portableRsyncOptions({ platform: 'linux' })).toContain('-z')
})
