import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { makeTree } from '../apply/tree-fixture.ts'
import { startAgent } from './machine.ts'

/** An address that has no route from the test's network namespace. */
const FAR_AWAY = 'http://198.51.100.7:8080'

test('a machine that boots without a network reports that, and reports the next problem once it has an address', {
  tags: ['namespaces'],
  timeout: 180_000,
}, async () => {
  const agent = startAgent(['run', '--root', makeTree(), '--coordinator', FAR_AWAY], ['unshare', '--net'])
  await agent.shows(
    'Not paired, and cannot get a PIN. This machine has no network address yet: it has no network card.',
  )
  await agent.shows('Network no address yet')
  expect(agent.console()).not.toContain('192.0.2.5')
  const inside = (...argv: readonly string[]) =>
    execFileSync('nsenter', ['-t', String(agent.child.pid), '-n', 'ip', ...argv], { stdio: 'pipe' })
  inside('link', 'add', 'card', 'type', 'veth', 'peer', 'name', 'cable')
  inside('address', 'add', '192.0.2.5/24', 'dev', 'card')
  for (const end of ['card', 'cable']) inside('link', 'set', end, 'up')
  await agent.shows('There is no route to the coordinator. [ENETUNREACH]')
  expect(await agent.stop()).toBe(0)
})
