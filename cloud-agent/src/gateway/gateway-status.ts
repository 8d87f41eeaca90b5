import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { GatewayAgent, GatewayStatus } from '@muster/clouds/cloud/gateway-setup.ts'
import { decodeStored } from '@muster/protocol/stored/stored-format.ts'
import { openRegular, readUpTo } from '@muster/runtime/files/read-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { ENROLLMENT_FILE, ENROLLMENT_FORMAT } from '../enrollment/enrollment.ts'
import { type GatewayService, servicesOf } from './gateway-files.ts'
import { readText, tryTool } from './host.ts'
import { AGENT_PATHS, EXPIRING_FILE, INSTALLED_SETUP, ON_VOLUME } from './layout.ts'
import { SETUP_FORMAT } from './setup-format.ts'
import { readHostKey } from './ssh-keys.ts'

const MAX_ENROLLMENT_BYTES = 64 * 1024

/** Reads what is on the state volume, and what this instance runs. */
export async function readGatewayStatus(): Promise<GatewayStatus> {
  const setup = await readStoredFile(INSTALLED_SETUP, SETUP_FORMAT)
  const version = (await readText(ON_VOLUME.version))?.trim()
  const hostKey = await readHostKey()
  const enrollment = await readAgentEnrollment('muster-cloud-agent')
  const ownEnrollment = await readAgentEnrollment('muster-own-agent')
  return {
    hasCoordinator: existsSync(ON_VOLUME.coordinator),
    isRunning: setup !== undefined && (await Promise.all(servicesOf(setup).map(isActive))).every(Boolean),
    ...([join(ON_VOLUME.agent, EXPIRING_FILE), ON_VOLUME.exposedCredential].some((path) => existsSync(path)) && {
      isCredentialExpiring: true,
    }),
    ...(version && { version }),
    ...(hostKey && { hostKey }),
    ...(setup && { setup }),
    ...(enrollment && { enrollment }),
    ...(ownEnrollment && { ownEnrollment }),
  }
}

/** Whether a service is running. */
export async function isActive(service: GatewayService): Promise<boolean> {
  return (await tryTool(['systemctl', 'is-active', '--quiet', service])).exitCode === 0
}

/** Reads an agent's enrollment as root, without its token. Undefined if it has none, or was replaced. */
export async function readAgentEnrollment(service: GatewayAgent): Promise<GatewayStatus['enrollment']> {
  const path = join(AGENT_PATHS[service].state, ENROLLMENT_FILE)
  const opened = await openRegular(path)
  if (opened === undefined) return undefined
  await using file = opened.handle
  const enrollment = decodeStored(ENROLLMENT_FORMAT, await readUpTo(file, MAX_ENROLLMENT_BYTES), path)
  if (enrollment === undefined || enrollment.isReplaced) return undefined
  const { coordinatorUrl, agent, peer } = enrollment
  return { coordinatorUrl, cloudId: agent.cloudId, ...(peer && { peer }) }
}
