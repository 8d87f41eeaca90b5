import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { watchUnit } from '../../src/apply/services/service-check.ts'
import { depsFor, previewMachine } from './apply-fixture.ts'
import { MINIMAL, makeTree, temporaryDirectory } from './tree-fixture.ts'

/** How much longer than requested each pause takes. */
const LAG_MS = 100

/** Watches a unit that has just started. Pauses take no real time. */
async function watch(unit: string, failsAtMs: number) {
  const path = temporaryDirectory()
  let waitedMs = 0
  const writeSystemctl = () => {
    const active = waitedMs < failsAtMs ? 'active' : 'failed'
    // A start in the future keeps the test host's uptime from counting.
    const state = `LoadState=loaded ActiveState=${active} ActiveEnterTimestampMonotonic=${Number.MAX_SAFE_INTEGER}`
    writeFileSync(join(path, 'systemctl'), `#!/bin/sh\nprintf '%s\\n' ${state}\n`, { mode: 0o755 })
  }
  const clock: Clock = {
    ...systemClock,
    monotonic: () => waitedMs,
    async sleep(ms) {
      waitedMs += ms + LAG_MS
      writeSystemctl()
    },
  }
  writeSystemctl()
  const machine = await previewMachine(depsFor(makeTree(MINIMAL)), { path })
  const problem = await watchUnit({ ...machine, setting: { ...machine.setting, clock } }, unit)
  return { problem, waitedMs }
}

test.each([
  ['lab.service', 5000 + LAG_MS],
  ['lab.timer', 0],
])('%s counts as working after %i ms', async (unit, waitedMs) => {
  expect(await watch(unit, Number.POSITIVE_INFINITY)).toEqual({ problem: undefined, waitedMs })
})

test.each([
  ['lab.service', 4999],
  ['lab.timer', 0],
])('%s is reported if it fails after %i ms', async (unit, failsAtMs) => {
  expect((await watch(unit, failsAtMs)).problem).toBe('is not running: it has failed')
})
