import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createLab } from '../rig/lab.ts'
import { until } from '../until.ts'
import type { Laptop } from '../up/laptop.ts'
import { startAdasLaptop, type } from '../up/steps/server-rig.ts'
import type { Guest } from './guest.ts'
import { startServerGuest } from './workstation-guest.ts'
import { SLOW } from './world.ts'

vi.setConfig({ testTimeout: 3_600_000, hookTimeout: 3_600_000 })

const PATIENT = 'export MUSTER_TIMEOUT_FACTOR=10'

/* `up/server` has no NFS. Here the head's container serves the default home to the worker's, and both share one kernel. */
describe('a cluster on one Debian 12 server', { tags: ['qemu-machines', 'debootstrap', 'lab'] }, () => {
  const stack = new AsyncDisposableStack()
  let laptop: Laptop
  let server: Guest

  const onHead = (script: string) => laptop.run(`timeout 300 ssh lab '${script}'`)
  const eventually = (script: string) => until(script, () => onHead(script).catch(() => undefined), SLOW)
  const awaitBoot = () =>
    until('the server', () => server.must('systemctl is-active basic.target').catch(() => undefined), SLOW)

  beforeAll(async () => {
    const lab = createLab([{ name: 'lab' }])
    stack.defer(lab.remove)
    server = await startServerGuest(stack, { gatewayNamespace: lab.gatewayOf('lab'), address: '10.77.1.99' })
    const ada = await startAdasLaptop(stack, lab)
    laptop = ada.laptop
    await awaitBoot()
    await ada.admit('server', server)
  })
  afterAll(() => stack.disposeAsync())

  test('up needs no change to the definition, and a job writes to the home over NFS', async () => {
    expect(await type(laptop, `${PATIENT}; muster up --cloud ssh://server`)).toContain('lab is up')
    await onHead('srun --time=10 cp /proc/mounts mounts')
    expect(await server.must('grep " /home " /var/lib/muster-server/volumes/*/home/ada/mounts')).toMatch(
      / nfs4 .*,hard,/,
    )
  })

  test('the server shuts down under a job that writes, and the job runs again after the boot', async () => {
    await onHead('sbatch --wrap "exec >run-\\$((SLURM_RESTART_COUNT + 0)); while echo line; do sleep 1; done"')
    await eventually('test -e run-0')
    const startedAt = systemClock.monotonic()
    await server.run('systemctl poweroff --no-block')
    await until('the power to go off', () => !server.isOn() || undefined, SLOW)
    // The containers get a minute to stop, and the emulated host another.
    expect(systemClock.monotonic() - startedAt).toBeLessThan(120_000)
    await server.cutPower()
    laptop.endLogins()
    server.start()
    // Under emulation, a login every few seconds would slow the boot down.
    const hasRunAgain = 'cd /var/lib/muster-server/volumes/*/home/ada && test -s run-0 && test -e run-1'
    await until('the second run', () => server.must(hasRunAgain).catch(() => undefined), {
      ...SLOW,
      timeoutMs: 3_000_000,
    })
  })

  test('down ends the NFS server, and keeps the home', async () => {
    await onHead('scancel --me')
    expect(await type(laptop, `${PATIENT}; muster down`)).toContain('Your files are kept')
    await server.must('test -s /var/lib/muster-server/volumes/*/home/ada/run-0')
    await server.must("timeout 60 sync; ! ps -e -o comm= | grep -x 'nfsd'")
  })
})
