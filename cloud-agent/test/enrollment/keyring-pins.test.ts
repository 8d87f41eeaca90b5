import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readKeyringPins, writeKeyringPin } from '../../src/enrollment/keyring-pins.ts'

test('a pin ends only with the next one for its account, and not with damage to its file', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-pins-'))
  const pins = ['ada', 'bob', 'ada'].map((accountId, version) => ({ accountId, version, fingerprint: `${version}` }))
  for (const pin of pins) await writeKeyringPin(folder.path, pin)
  expect(await readKeyringPins(folder.path)).toEqual(pins.slice(1))
  writeFileSync(join(folder.path, 'keyring-pins.json'), '[{')
  await expect(readKeyringPins(folder.path)).rejects.toMatchObject({ code: 'state-damaged' })
})
