import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createUnitRepair } from '../../src/assignment/unit-repair.ts'

test.each([
  ['has crashed', 'ActiveState=failed', { isInUse: true }, 'restarted'],
  ['keeps crashing', 'ActiveState=activating\nSubState=auto-restart', {}, 'restarted'],
  ['hangs', 'ActiveState=active', {}, 'restarted'],
  ['hangs under its users', 'ActiveState=active', { isInUse: true }, 'failing'],
  ['was stopped', 'ActiveState=inactive\nJob=', {}, 'stopped'],
  ['was stopped before the agent started', 'ActiveState=inactive\nJob=', { isNewAgent: true }, 'stopped'],
  ['is slow to start after a reboot', 'ActiveState=active', { isNewAgent: true }, undefined],
  ['waits for the home', 'ActiveState=inactive\nJob=7', {}, undefined],
  ['is in an unknown state', 'ActiveState=hibernating', {}, undefined],
])('a service that %s', async (_, later, facts: { isInUse?: boolean; isNewAgent?: boolean }, state) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-units-'))
  const clock = createVirtualClock()
  const { signal } = new AbortController()
  let properties = 'ActiveState=active'
  const restarts: unknown[] = []
  const start = () =>
    createUnitRepair({
      ...{ clock, log: silentLog, stateDirectory: folder.path },
      async run(argv) {
        if (argv.includes('restart')) restarts.push(argv.at(-1))
        if (argv[0] === 'ss') return 'LISTEN 0 256 *:3128 *:* users:(("squid",pid=41,fd=11))\n'
        return argv[0] === 'ps' ? 'squid.service\n' : `Id=${argv.at(-1)}\nLoadState=loaded\n${properties}\n`
      },
    })
  const health = { ports: [3128], isInQueue: undefined, isInUse: facts.isInUse ?? false }
  const first = start()
  await first({ ...health, probe: 'passing' }, signal)
  properties = later
  const check = facts.isNewAgent ? start() : first
  const states: unknown[] = []
  for (let minute = 0; minute < 10; minute += 1) {
    states.push((await check({ ...health, probe: 'failing' }, signal))?.state)
    await clock.advance(60_000)
  }
  expect([states[0], states.at(-1)]).toEqual([state === 'restarted' ? 'failing' : state, state])
  expect(restarts).toEqual(state === 'restarted' ? ['squid.service'] : [])
})
