import { type TestMachineOutcome, toCheckResult } from '@muster/cloud-agent/commands/doctor/machine.ts'
import { expect, test } from 'vitest'

const OUTCOME: TestMachineOutcome = {
  progress: 'silent',
  instance: { state: 'running', failure: undefined },
  seconds: 900,
  addresses: ['/ip4/192.0.2.1/tcp/4002'],
  console: 'login:',
}

test.each([
  [{}, 'never connected to /ip4/192.0.2.1/tcp/4002', 'firewall'],
  [{ progress: 'connected' }, 'connected to this agent, but did not join', 'console'],
  [{ instance: { state: 'starting', failure: undefined } }, 'is starting after 900 s', "the cloud's dashboard"],
  [
    { instance: { state: 'failed', failure: { code: 'capacity', message: 'no host' } } },
    'could not start: no host',
    'image',
  ],
  [{ instance: undefined }, 'disappeared', "the cloud's dashboard"],
] as const)('reports the step at which the test machine failed: %#', (change, message, hint) => {
  const verdict = toCheckResult({ ...OUTCOME, ...change })
  expect(verdict).toMatchObject({ isOk: false, details: 'login:' })
  expect([verdict.message, verdict.hint]).toEqual([expect.stringContaining(message), expect.stringContaining(hint)])
})
