import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { agentsOf, type GatewayResponse, gatewayCoordinatorCommand } from '@muster/clouds/cloud/gateway-setup.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { servicesOf } from './gateway-files.ts'
import { readGatewayStatus } from './gateway-status.ts'
import { agentCommand, installError, readText, runTool, tryTool } from './host.ts'
import { installGateway } from './install-gateway.ts'
import { INSTALLED_SETUP, ON_VOLUME, WORKING_SETUP } from './layout.ts'
import { SETUP_FORMAT } from './setup-format.ts'
import { AUTHORIZED_KEYS, changeLoginKeys, replaceHostKey, withOnly } from './ssh-keys.ts'

/* A computer that was linked is root here, and has a backup of all keys. These are the gateway's steps in its removal. */

/** The title of sshd's processes for a connection of root, before and after its login. */
const ROOT_CONNECTION = '^sshd(-session)?: root([ @]|$)'

/** Leaves root only the ssh keys with these fingerprints, and only the connection that has sent this request. */
export async function lockOut(kept: readonly string[]): Promise<void> {
  await changeLoginKeys((lines) => {
    const remaining = withOnly(lines, kept)
    if (remaining.length > 0) return remaining
    throw installError('That would delete all ssh keys of the gateway', 'Run "muster up", and then try again.')
  })
  // sshd reads this file too.
  await rm(`${AUTHORIZED_KEYS}2`, { force: true })
  const own = await listAncestors(process.pid)
  const { text } = await tryTool(['pgrep', '--euid', 'root', '--full', ROOT_CONNECTION])
  const others = (text.match(/^\d+$/gm) ?? []).filter((pid) => !own.includes(Number(pid)))
  // One may have ended by now.
  if (others.length > 0) await tryTool(['kill', '-KILL', ...others])
}

async function listAncestors(pid: number): Promise<readonly number[]> {
  const parent = Number(/^PPid:\s*(\d+)$/m.exec((await readText(`/proc/${pid}/status`)) ?? '')?.[1] ?? 0)
  return parent === 0 ? [pid] : [pid, ...(await listAncestors(parent))]
}

/**
 * Replaces the host key and the keys of the agents and the coordinator, unless that was done for this removal. Repeating
 * the request completes an interrupted one.
 *
 * @throws {AgentError} install-failed
 */
export async function replaceKeys(removal: string): Promise<GatewayResponse<'replaceKeys'>> {
  const setup = await readStoredFile(WORKING_SETUP, SETUP_FORMAT)
  if (setup === undefined) throw installError('The gateway is not installed', 'Run "muster up", and then try again.')
  if ((await readText(ON_VOLUME.removal)) !== removal) {
    await rm(INSTALLED_SETUP, { force: true })
    await runTool(['systemctl', 'stop', ...servicesOf(setup).filter((service) => service !== 'muster-forward')])
    await replaceFile(ON_VOLUME.exposedCredential, '')
    for (const agent of agentsOf(setup)) await runTool(agentCommand(agent, 'replace-keys'))
    if (setup.programs['muster-coordinator'] !== undefined) await runTool(gatewayCoordinatorCommand(['replace-keys']))
    await replaceHostKey()
    await replaceFile(ON_VOLUME.removal, removal)
  }
  // It gives sshd and the agent's configuration the new host key, and starts the coordinator.
  if (!existsSync(INSTALLED_SETUP)) await installGateway({ setup })
  const status = await readGatewayStatus()
  return { status: { ...status, setup }, successions: (await readText(ON_VOLUME.successions)) ?? '' }
}
