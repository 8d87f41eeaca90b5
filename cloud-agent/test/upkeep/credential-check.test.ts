import { existsSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'
import { createCredentialCheck } from '../../src/upkeep/credential-check.ts'

test('an expiry is announced two weeks ahead, through an outage, until the credential is replaced', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'muster-expiry-'))
  const flag = join(folder.path, 'flag')
  let [now, expiry] = [0, Promise.resolve(0)]
  const deps = { cloud: { credentialExpiry: () => expiry }, clock: { now: () => now }, log: { warn() {} } }
  const check = createCredentialCheck(deps, flag)
  const nextDay = async (response: Promise<number>) => {
    now += DAY_MS
    expiry = response
    return [(await check(new AbortController().signal)).length, existsSync(flag)]
  }
  expect(await nextDay(Promise.resolve(16 * DAY_MS))).toEqual([0, false])
  expect(await nextDay(Promise.resolve(16 * DAY_MS))).toEqual([1, true])
  expect(await nextDay(Promise.reject(new Error('down')))).toEqual([1, true])
  expect(await nextDay(Promise.resolve(99 * DAY_MS))).toEqual([0, false])
})
