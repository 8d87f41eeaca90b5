import { randomBytes } from 'node:crypto'
import { mkdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import {
  type AuthorizeRequest,
  GATEWAY_SSHD_CONFIG,
  GATEWAY_SSHD_SETTINGS,
  SUCCESSIONS_USER,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { hostKeyOf, signerOfHostKey } from '@muster/contexts/cluster/host-key.ts'
import { EXEMPT_FROM_SSH_LOCKOUTS } from '@muster/contexts/cluster/ssh-lockouts.ts'
import { withSuccession } from '@muster/protocol/orders/succession.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { BASTION_SSHD_SETTINGS } from '../bastion/bastion-account.ts'
import { installError, readText, runTool, tryTool, writePublicFile } from './host.ts'
import { ON_VOLUME } from './layout.ts'

/** Root's login keys on this instance. */
export const AUTHORIZED_KEYS = '/root/.ssh/authorized_keys'
const CLIENT_COMMENT = ' muster-client:'
/** A copy, so that ssh works without the state volume. cloud-init would replace a key named `ssh_host_*`. */
const HOST_KEY = '/etc/ssh/muster_host_key'
const SUCCESSIONS = `${HOST_KEY}.successions`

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
  await changeLoginKeys((lines) => lines)
}

/** Changes the lines of root's `authorized_keys`, both on this instance and on the state volume. */
export async function changeLoginKeys(change: (lines: readonly string[]) => readonly string[]): Promise<void> {
  const paths = [ON_VOLUME.authorizedKeys, AUTHORIZED_KEYS]
  const lines = (await Promise.all(paths.map(readText))).flatMap((text) => text?.split('\n') ?? [])
  const merged = [...new Set(lines.map((line) => line.trim()).filter((line) => line !== ''))]
  for (const path of paths) await replaceFile(path, `${change(merged).join('\n')}\n`)
}

/** Applies a request to lines of `authorized_keys`. A key's comment names its client; keys added by hand stay. */
export function withAuthorized(lines: readonly string[], { clients, added }: AuthorizeRequest): readonly string[] {
  const revoked = lines.flatMap((line) => {
    const [key = '', client] = line.split(CLIENT_COMMENT)
    return client === undefined || clients.includes(client) ? [] : [key]
  })
  // By key, because cloud-init adds it without a comment.
  const dropped = [...revoked, ...added.map(({ key }) => key)]
  const kept = lines.filter((line) => !dropped.some((key) => line.includes(key)))
  return [...kept, ...added.map(({ key, client }) => key + CLIENT_COMMENT + client)]
}

/** Keeps the lines that have one of these keys and nothing else, because a second key could hide in options or a comment. */
export function withOnly(lines: readonly string[], fingerprints: readonly string[]): readonly string[] {
  const plain = new RegExp(`^ssh-ed25519 [A-Za-z0-9+/]{68}(${CLIENT_COMMENT}[\\w-]{43})?$`)
  return lines.filter((line) => plain.test(line) && fingerprints.includes(keyFingerprint(line)))
}

/** Replaces the lasting host key on the state volume. The former key signs the new one, for the owner's other computers. */
export async function replaceHostKey(): Promise<void> {
  const former = signerOfHostKey(new Secret((await readText(ON_VOLUME.hostKey)) ?? ''))
  const { privateKey, publicKey } = hostKeyOf(new Secret(randomBytes(32).toString('hex')))
  const successions = (await readText(ON_VOLUME.successions)) ?? ''
  await replaceFile(ON_VOLUME.successions, withSuccession(successions, former, signerOfHostKey(privateKey).publicKey))
  await replaceFile(ON_VOLUME.hostKey, privateKey.reveal())
  await replaceFile(`${ON_VOLUME.hostKey}.pub`, `${publicKey}\n`)
}

/** The public half of the lasting host key. */
export async function readHostKey(): Promise<string | undefined> {
  return /^ssh-ed25519 \S{68}/.exec((await readText(`${ON_VOLUME.hostKey}.pub`)) ?? '')?.[0]
}

/** Makes sshd a bastion, with the lasting host key. The one-time key is in the user-data, which stays readable. */
export async function configureSshd(): Promise<void> {
  const key = await readText(ON_VOLUME.hostKey)
  if (key === undefined) throw installError('The state volume has no host key', 'Run "muster up" again.')
  await replaceFile(HOST_KEY, key)
  await writePublicFile(SUCCESSIONS, (await readText(ON_VOLUME.successions)) ?? '')
  const banner = `Match User ${SUCCESSIONS_USER}\n  Banner ${SUCCESSIONS}\n`
  await writePublicFile(
    GATEWAY_SSHD_CONFIG,
    `${GATEWAY_SSHD_SETTINGS}HostKey ${HOST_KEY}\n${banner}${BASTION_SSHD_SETTINGS}`,
  )
  await includeDropIn()
  await runTool(['sh', '-ec', `${EXEMPT_FROM_SSH_LOCKOUTS}\nsshd -t`, 'sh', '0.0.0.0/0'])
  // The main configuration may name this file too.
  await replaceFile('/etc/ssh/ssh_host_ed25519_key', key)
  await writePublicFile('/etc/ssh/ssh_host_ed25519_key.pub', `${await readHostKey()}\n`)
  if ((await tryTool(['systemctl', 'try-reload-or-restart', 'ssh.service'])).exitCode !== 0)
    await runTool(['systemctl', 'try-reload-or-restart', 'sshd.service'])
}

/** Some sites replace the distribution's configuration with one that reads no drop-ins. */
async function includeDropIn(): Promise<void> {
  const [path, folder] = ['/etc/ssh/sshd_config', dirname(GATEWAY_SSHD_CONFIG)]
  const text = await readText(path)
  if (text !== undefined && !/^\s*Include\s.*sshd_config\.d/im.test(text))
    await replaceFile(path, `Include ${folder}/00-muster*.conf\n${text}`)
}
