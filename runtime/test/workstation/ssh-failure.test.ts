import { expect, test } from 'vitest'
import { NO_REASON, parseSshFailure } from '../../src/workstation/ssh-failure.ts'

const NO_GREETING = 'kex_exchange_identification: Connection closed by remote host\r\n'
const CLOSED = 'Connection closed by UNKNOWN port 65535\r\n'
const DENIED = 'ada@jump: Permission denied (publickey).'

test.each([NO_GREETING.replace('kex', 'ssh'), NO_GREETING, NO_GREETING + CLOSED, CLOSED])(
  'the hop is found with an ssh that reports the end of its proxy as %j',
  (ended) => {
    for (const hopsBefore of [0, 1, 2])
      expect(parseSshFailure(`${DENIED}\r\n${ended.repeat(hopsBefore)}`)).toEqual({ hopsBefore, reason: DENIED })
  },
)

test("a jump host's warnings do not make it the one that has failed", () => {
  const warnings = "Warning: Permanently added 'jump'\r\n** The server may need to be upgraded.\r\n"
  expect(parseSshFailure(warnings + CLOSED)).toEqual({ hopsBefore: 0, reason: NO_REASON })
})

test('a timeout behind a proxy names both suspects', () => {
  expect(parseSshFailure('Connection to UNKNOWN port 65535 timed out').reason).toContain('jump host')
})
