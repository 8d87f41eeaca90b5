import { mkdirSync, mkdtempDisposableSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createPatching, type Patch } from '../../src/update/patching.ts'

function setUp(daysLater: number, slurm?: { queue: string | undefined }) {
  const root = mkdtempDisposableSync(join(tmpdir(), 'muster-patching-'))
  onTestFinished(root.remove)
  const put = (path: string, text = '') => {
    mkdirSync(dirname(join(root.path, path)), { recursive: true })
    writeFileSync(join(root.path, path), text)
    return () => rmSync(join(root.path, path))
  }
  const commands: string[] = []
  let now = 0
  const patch = createPatching({
    clock: { ...systemClock, monotonic: () => now, now: () => Date.now() + daysLater * 86_400_000 },
    log: silentLog,
    root: root.path,
    isApplying: () => false,
    async run(argv) {
      if (argv.includes('slurmctld')) return slurm && 'active'
      return argv[0] === 'squeue' ? slurm?.queue : String(commands.push(argv.join(' ')))
    },
  })
  const pass = async (minutes: number, members: Parameters<Patch>[0] = []) => {
    for (const end = now + minutes * 60_000; now < end; now += 60_000)
      await patch(members, new AbortController().signal)
  }
  put('run/systemd/system/other.service')
  put('etc/muster/launch')
  return { put, pass, commands }
}

test('a machine that has slept through its updates installs them once, after the login that has woken it', async () => {
  const { put, pass, commands } = setUp(60)
  await pass(1)
  const logOut = put('proc/7/status', 'Name:\tbash\nUid:\t2000\n')
  await pass(3)
  expect(commands).toHaveLength(1)
  logOut()
  await pass(3)
  expect(commands.slice(1)).toEqual(['systemctl --no-block start muster-updates.service'])
})

test('schedules updates once, and reboots for them only after ten idle minutes', async () => {
  const { put, pass, commands } = setUp(0)
  await pass(15)
  put('run/reboot-required')
  await pass(15, [{ role: 'worker', status: 'suspect' }])
  for (const busy of ['run/muster-updates', 'proc/7/status']) {
    const remove = put(busy, 'Name:\ttmux\nUid:\t2000\n')
    await pass(15)
    remove()
  }
  await pass(9)
  expect(commands).toEqual(['systemctl --no-block start muster-updates.timer'])
  await pass(1)
  expect(commands.at(-1)).toBe('systemctl reboot')
})

test.each([
  ['', true],
  ['RUNNING None', false],
  [undefined, false],
])('if squeue prints %j, a head with a worker reboots: %s', async (queue, reboots) => {
  const { put, pass, commands } = setUp(0, { queue })
  put('proc/5/status', 'Name:\tslurmctld\nUid:\t64030\n')
  put('run/reboot-required')
  await pass(15, [{ role: 'worker', status: 'alive' }])
  expect(commands.includes('systemctl reboot')).toBe(reboots)
})
