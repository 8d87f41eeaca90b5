import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createLoginGate } from '../../src/bastion/login-gate.ts'

test('a gate reports each login once, and opens only after the routes are updated', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-gate-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'gate.lab')
  const texts: string[] = []
  const gate = createLoginGate(
    createVirtualClock(5000),
    folder,
    'lab',
    async () => void texts.push(readFileSync(file, 'utf8')),
  )
  expect(await gate.wasUsed()).toBe(false)
  utimesSync(join(folder, 'used.lab'), 1, 1)
  expect([await gate.wasUsed(), await gate.wasUsed()]).toEqual([true, false])
  for (const _ of [1, 2]) await gate.set({ state: 'waking', message: 'Soon.' })
  expect(statSync(file).mtimeMs).toBe(5000)
  await gate.set(undefined)
  expect([texts, existsSync(file)]).toEqual([['waking Soon.\n'], false])
})
