import { mkdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { GATEWAY_SSHD_CONFIG, GATEWAY_SSHD_SETTINGS } from '@muster/clouds/cloud/gateway-setup.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { installError, readText, runTool, tryTool, writePublicFile } from './host.ts'
import { ON_VOLUME } from './layout.ts'

const AUTHORIZED_KEYS = '/root/.ssh/authorized_keys'
/** A copy, so that ssh works without the state volume. cloud-init would replace a key named `ssh_host_*`. */
const HOST_KEY = '/etc/ssh/muster_host_key'

/**
 * Generates the lasting host key if the state volume has none. Also merges the login keys of this instance with those on
 * the volume, so that a rebuild from one computer does not lock out another.
 */
export async function storeSshKeys(): Promise<void> {
  await mkdir(dirname(ON_VOLUME.hostKey), { recursive: true, mode: 0o700 })
  if ((await readHostKey()) === undefined) {
    await rm(ON_VOLUME.hostKey, { force: true })
    await runTool(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', ON_VOLUME.hostKey])
    await runTool(['sync', '--file-system', ON_VOLUME.hostKey])
  }
  const paths = [ON_VOLUME.authorizedKeys, AUTHORIZED_KEYS]
  const lines = (await Promise.all(paths.map(readText))).flatMap((text) => text?.split('\n') ?? [])
  const merged = [...new Set(lines.map((line) => line.trim()).filter((line) => line !== ''))]
  for (const path of paths) await replaceFile(path, `${merged.join('\n')}\n`)
}

/** The public half of the lasting host key. */
export async function readHostKey(): Promise<string | undefined> {
  return /^ssh-ed25519 \S{68}/.exec((await readText(`${ON_VOLUME.hostKey}.pub`)) ?? '')?.[0]
}

/** Makes sshd use the lasting host key. The one-time key is in the user-data, which every user of the gateway can read. */
export async function useLastingHostKey(): Promise<void> {
  const key = await readText(ON_VOLUME.hostKey)
  if (key === undefined) throw installError('The state volume has no host key', 'Run "gateway mount" first.')
  await replaceFile(HOST_KEY, key)
  await writePublicFile(GATEWAY_SSHD_CONFIG, `${GATEWAY_SSHD_SETTINGS}HostKey ${HOST_KEY}\n`)
  // An sshd that does not read drop-ins uses this file.
  await replaceFile('/etc/ssh/ssh_host_ed25519_key', key)
  await writePublicFile('/etc/ssh/ssh_host_ed25519_key.pub', `${await readHostKey()}\n`)
  if ((await tryTool(['systemctl', 'try-reload-or-restart', 'ssh.service'])).exitCode !== 0)
    await runTool(['systemctl', 'try-reload-or-restart', 'sshd.service'])
}
