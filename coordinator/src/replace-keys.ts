import { rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { writePrivateFile } from '@muster/mesh/storage/private-file.ts'
import { syncPath } from '@muster/runtime/files/durable-file.ts'
import { replaceCertificate } from '@muster/runtime/http/certificate.ts'
import { systemRandom as random } from '@muster/runtime/time/random.ts'
import { openKeyFile } from './clusters/mesh/key-file.ts'
import type { TlsConfig } from './config.ts'
import { openTlsIdentity } from './http/tls.ts'
import { decryptChannel, encryptChannel } from './notifier/channel-secrets.ts'
import type { Store } from './store/store.ts'

/**
 * Replaces the keys of a stopped coordinator. Pinned URLs stay valid. It rejoins a cluster's mesh once the owner has
 * signed that cluster again. After a crash, running it again completes it.
 *
 * @throws {StorageError} damaged, unsafe, unusable
 */
export async function replaceKeys(
  store: Store,
  { keyFile, tls }: { readonly keyFile: string | undefined; readonly tls: Pick<TlsConfig, 'file'> | undefined },
): Promise<void> {
  if (tls !== undefined)
    await writePrivateFile(tls.file, replaceCertificate((await openTlsIdentity(tls.file)).pem).reveal())
  if (keyFile === undefined) return
  // Both keys are on disk until the webhooks are encrypted with the new one.
  const nextFile = `${keyFile}.next`
  const keyIn = async (path: string) => ({ random, notifications: { seed: await openKeyFile(path, random) } })
  const [former, next] = [await keyIn(keyFile), await keyIn(nextFile)]
  await store.write(async (tx) => {
    for (const stored of await tx.notificationChannels.list()) {
      const { encrypted: _encrypted, ...channel } = stored
      const secrets = decryptChannel(former, stored)
      if (secrets !== undefined) await tx.notificationChannels.update(encryptChannel(next, { ...channel, ...secrets }))
    }
  })
  await rename(nextFile, keyFile)
  await syncPath(dirname(keyFile))
}
