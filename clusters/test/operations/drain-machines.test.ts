import type { DeployedCloud, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { describe, expect, test } from 'vitest'
import { findMachine } from '../../src/operations/drain-machines.ts'
import { stripControlSequences } from '../../src/operations/read-console.ts'

const machine = (slot: number, generation = 1, service = 'batch-worker'): MachineReport => ({
  ...{ service, slot, generation, phase: 'joined', since: '2026-01-31T12:00:00Z' },
  addresses: [],
})
const cloud = (name: string, ...machines: readonly MachineReport[]): DeployedCloud => ({
  ...{ name, isOnline: true },
  machines: [...machines],
})
const clouds = [cloud('north', machine(0), machine(1, 4), machine(1, 5)), cloud('south', machine(0))]

describe('finding a machine by service and slot', () => {
  test('returns the newest generation, and uses the cloud to disambiguate', () => {
    expect(findMachine({ clouds }, 'batch-worker-1').machine.generation).toBe(5)
    expect(findMachine({ clouds }, 'batch-worker-0@south').cloud.name).toBe('south')
  })

  test.each([
    ['batch-worker-0', 'ambiguous-machine', 'Use batch-worker-0@north or batch-worker-0@south.'],
    ['batch-wroker-1', 'no-such-machine', 'Did you mean "batch-worker-1"?'],
    ['batch-worker-1@south', 'no-such-machine', expect.stringContaining('batch-worker-')],
  ])('%s: %s', (name, code, hint) => {
    expect(() => findMachine({ clouds }, name)).toThrow(expect.objectContaining({ code, hint }))
  })
})

test('terminal control sequences are stripped from console output', () => {
  const console =
    '\u001b[2J\u001b[1;1H[\u001b[0;32m  OK  \u001b[0m] Started\r\n[  0.1] a\u001b]0;title\u0007b\u001b(B\u0000\tc'
  expect(stripControlSequences(console)).toBe('[  OK  ] Started\n[  0.1] ab\tc')
})
