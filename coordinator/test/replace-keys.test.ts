import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { openKeyFile } from '../src/clusters/mesh/key-file.ts'
import { openTlsIdentity } from '../src/http/tls.ts'
import { decryptChannel, encryptChannel } from '../src/notifier/channel-secrets.ts'
import { replaceKeys } from '../src/replace-keys.ts'
import { createTestApp } from './test-app.ts'

const WEBHOOK = 'https://chat.example.org/hooks/secret'

test('after its keys are replaced, a coordinator has its webhooks and its first pin, and the former keys open nothing', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'muster-keys-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const [keyFile, tls] = [join(folder, 'mesh.key'), { file: join(folder, 'tls.pem') }]
  const random = createSeededRandom(1)
  const readKey = async () => ({ random, notifications: { seed: await openKeyFile(keyFile, random) } })
  const [formerKey, formerTls] = [await readKey(), await openTlsIdentity(tls.file)]
  const testApp = await createTestApp()
  const { id: accountId } = await testApp.signUp('alice')
  const channel = { id: 'nch_1', accountId, kind: 'webhook', isConfirmed: true, tracked: [], createdAt: 0 } as const
  const secrets = { target: new Secret(WEBHOOK), signingSecret: undefined }
  await testApp.store.write((tx) =>
    tx.notificationChannels.insert(encryptChannel(formerKey, { ...channel, ...secrets })),
  )

  await replaceKeys(testApp.store, { keyFile, tls })

  const stored = await testApp.store.write((tx) => tx.notificationChannels.list())
  const key = await readKey()
  expect(stored.map((one) => decryptChannel(key, one)?.target.reveal())).toEqual([WEBHOOK])
  expect(stored.map((one) => decryptChannel(formerKey, one))).toEqual([undefined])
  const { pin, firstPin } = await openTlsIdentity(tls.file)
  expect(pin).not.toBe(formerTls.pin)
  expect(firstPin).toBe(formerTls.pin)
})
