import { agentsOf, type GatewayAgent, type GatewayStatus } from '@muster/clouds/cloud/gateway-setup.ts'
import type { AgentCredential } from '@muster/clouds/cloud/infrastructure.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { verifiedAgentPin } from '@muster/clusters/deploy/agent-pins.ts'
import type { NewAgentKeys } from '@muster/clusters/devices/remove-device.ts'
import { repeatIfLost } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { retry } from '@muster/protocol/time/retry.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { callGateway, createGatewayClient, probeGateway } from './access/gateway-commands.ts'
import type { GatewayRecord } from './access/gateway-records.ts'
import { ensureLoginKey } from './access/gateway-ssh.ts'
import { followHostKey } from './access/host-keys.ts'
import type { GatewayDeps } from './deps.ts'
import { GatewayError } from './gateway-error.ts'
import { LOCAL_COORDINATOR, revealCredential } from './remote/remote-agent.ts'

/* A gateway's part in the removal of a device. Each step can be repeated. */

/** A gateway that has new keys. Its agents are enrolled, and may be stopped. */
export interface ReplacedKeys {
  readonly agents: readonly NewAgentKeys[]
  /** True if it still has a cloud credential that the removed device could read. */
  readonly isCredentialExposed: boolean
}

/**
 * Ends the root access of everybody but this computer and the devices that stay, including their open connections.
 *
 * @param kept - fingerprints of the ssh keys of the devices that stay
 * @throws {GatewayError}
 */
export async function lockOutOfGateway(deps: GatewayDeps, gateway: GatewayRecord, kept: readonly string[]) {
  await callGateway(deps, gateway, 'lockOut', { kept: [keyFingerprint(await ensureLoginKey(deps)), ...kept] })
}

/**
 * Replaces all keys that a backup of the gateway has, and its agents' tokens. Call `startGatewayAgents` once
 * the clusters are signed for their new keys.
 *
 * @param client - its keyring has the removal
 * @param issueCredential - resolves to undefined if this computer cannot issue one
 * @throws {GatewayError}; {ApiError}
 */
export async function replaceGatewayKeys(
  deps: GatewayDeps,
  gateway: GatewayRecord,
  client: OwnerClient,
  issueCredential: () => Promise<AgentCredential | undefined>,
): Promise<ReplacedKeys> {
  const { api } = client
  const call = { signal: deps.signal }
  using remote = createGatewayClient(deps, () => gateway)
  const { status, successions } = await remote.call('replaceKeys', { removal: client.keyring().removal?.id ?? '' })
  await followHostKey(deps, gateway, successions)

  const { setup, isCredentialExpiring = false } = status
  const credential = setup && isCredentialExpiring ? await issueCredential() : undefined
  if (setup !== undefined && credential !== undefined) {
    await remote.call('install', { setup, credential: revealCredential(credential) })
    await retry(deps, async (signal) => await credential.revokeEarlier?.(signal))
  }

  // The coordinator has just restarted.
  const clouds = await repeatIfLost(() => allItems((page) => api.clouds.list(page), call))
  const own = clouds.filter(({ owner }) => owner === undefined)
  const cloud = own.find((one) => one.gateway?.id === gateway.id) ?? own.find(({ name }) => name === gateway.cloudName)
  if (cloud === undefined)
    throw new GatewayError('gateway-failed', 'The coordinator does not list its cloud', { hint: 'Run "muster up".' })
  const coordinatorUrl = gateway.hasCoordinator ? LOCAL_COORDINATOR : api.baseUrl
  const enroll = async (served: Cloud, enrollment: GatewayStatus['enrollment'], which: { agent?: GatewayAgent }) => {
    const isEnrolled = served.isEnrolled && served.peer === enrollment?.peer
    const issued = isEnrolled
      ? undefined
      : await deps.device.reauthenticate(
          api.baseUrl,
          `replace the agent's keys for the cloud ${served.name}`,
          (session) => session.clouds.renewToken(served.id, call),
        )
    // A new token makes the coordinator forget the gateway.
    if (issued !== undefined && served.gateway !== undefined)
      await api.clouds.change(served.id, { gateway: served.gateway }, call)
    const token = issued && joinEnrollmentToken(issued.token, client.keyring())
    const keys = await remote.call('connect', { coordinatorUrl, ...which, ...withoutUndefined({ token }) })
    await client.pin(verifiedAgentPin(served.name, keys))
    return { cloudId: served.id, ...keys }
  }
  const agents = [await enroll(cloud, status.enrollment, {})]
  const ownCloud = setup?.hasOwnCloud && own.find(({ name }) => name === OWN_CLOUD)
  if (ownCloud) agents.push(await enroll(ownCloud, status.ownEnrollment, { agent: 'muster-own-agent' }))
  return { agents, isCredentialExposed: isCredentialExpiring && credential === undefined }
}

/** Starts a gateway's agents, or restarts them. @throws {GatewayError} */
export async function startGatewayAgents(deps: GatewayDeps, gateway: GatewayRecord): Promise<void> {
  // This computer's record may not know that another has added an agent.
  const { status } = await probeGateway(deps, gateway)
  using remote = createGatewayClient(deps, () => gateway)
  for (const agent of agentsOf({ hasOwnCloud: status?.ownEnrollment !== undefined }))
    await remote.call('restartAgent', { agent })
}

/** Waits for a request that an interrupted command has left running, during which the coordinator may be stopped. */
export async function waitUntilIdle(deps: GatewayDeps, gateway: GatewayRecord): Promise<void> {
  await callGateway(deps, gateway, 'wait', {}).catch((error: unknown) => {
    // A broken agent must not keep the coordinator from revoking a device.
    if (!(error instanceof GatewayError && error.code === 'gateway-failed')) throw error
  })
}
