import type { Mesh, MeshPhase } from '@muster/mesh/mesh.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createLeaseService } from '../../src/lease/lease-service.ts'
import { createWorkMeter } from '../../src/lease/work-meter.ts'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE

/** A machine whose certificate has just expired, with a CPU load controlled by the test. */
function lapsedMachine({ role = 'worker', isOwn = false } = {}) {
  const clock = createVirtualClock()
  const start = clock.monotonic()
  const machine = { phase: 'lapsed' as MeshPhase['phase'], load: 0, programs: ['systemd'], offAt: [] as number[] }
  let [workedMs, countedAt] = [0, start]
  const mesh = {
    phase: () => ({ phase: machine.phase, problem: undefined }),
    membership: () => ({ role, expiresAt: clock.now() - (clock.monotonic() - start) }),
  } as unknown as Mesh
  const service = createLeaseService({
    clock,
    log: silentLog,
    membership: { mesh: () => mesh },
    isFromCloudAgent: async () => !isOwn,
    hasWorked: createWorkMeter(clock, {
      programs: async () => machine.programs,
      async processorMs() {
        workedMs += machine.load * (clock.monotonic() - countedAt)
        countedAt = clock.monotonic()
        return workedMs
      },
    }),
    powerOff: async () => void machine.offAt.push(Math.round((clock.monotonic() - start) / MINUTE)),
  })
  const stop = new AbortController()
  const ended = service.run({ signal: stop.signal, ready: () => undefined })
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  return { clock, machine }
}

test('an idle worker is powered off an hour after its certificate expires', async () => {
  const { clock, machine } = lapsedMachine()
  await clock.advance(60 * MINUTE)
  expect(machine.offAt).toEqual([])
  await clock.advance(2 * MINUTE)
  expect(machine.offAt).toEqual([61])
})

test.each([
  ['jobs that only wait', { programs: ['slurmstepd'] }, { programs: [] }],
  ['jobs of an unknown queue', { load: 0.9 }, { load: 0.01 }],
])('a worker with %s keeps running until they finish', async (_, busy, idle) => {
  const { clock, machine } = lapsedMachine()
  Object.assign(machine, busy)
  await clock.advance(DAY)
  expect(machine.offAt).toEqual([])
  Object.assign(machine, idle)
  await clock.advance(65 * MINUTE)
  expect(machine.offAt).toHaveLength(1)
})

test("a machine keeps running if its membership is renewed in time, or if it is the owner's own machine", async () => {
  const renewed = lapsedMachine()
  await renewed.clock.advance(59 * MINUTE)
  renewed.machine.phase = 'member'
  await renewed.clock.advance(2 * MINUTE)
  renewed.machine.phase = 'lapsed'
  await renewed.clock.advance(59 * MINUTE)
  const own = lapsedMachine({ isOwn: true })
  await own.clock.advance(30 * DAY)
  expect([renewed.machine.offAt, own.machine.offAt]).toEqual([[], []])
})

test('a server is powered off once its membership can no longer be renewed', async () => {
  const { clock, machine } = lapsedMachine({ role: 'fixed' })
  await clock.advance(7 * DAY)
  expect(machine.offAt).toEqual([])
  await clock.advance(62 * MINUTE)
  expect(machine.offAt).toHaveLength(1)
})
