import type { AgentCredential } from '@muster/clouds/cloud/infrastructure.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { verifiedAgentPin } from '@muster/clusters/deploy/agent-pins.ts'
import type { NewAgentKeys } from '@muster/clusters/devices/remove-device.ts'
import { repeatIfLost } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { withRetries } from '@muster/protocol/errors/transient.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { callGateway, createGatewayClient, exclusively } from './access/gateway-commands.ts'
import type { GatewayRecord } from './access/gateway-records.ts'
import { ensureLoginKey, runOnGateway } from './access/gateway-ssh.ts'
import { followHostKey } from './access/host-keys.ts'
import type { GatewayDeps } from './deps.ts'
import { GatewayError } from './gateway-error.ts'
import { LOCAL_COORDINATOR, revealCredential } from './remote/remote-agent.ts'

/* A gateway's part in the removal of a device. Each step can be repeated. */

/** A gateway that has new keys. Its agent is enrolled, and may be stopped. */
export interface ReplacedKeys {
  readonly agent: NewAgentKeys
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
 * Replaces all keys that a backup of the gateway has, and its agent's token. Start the agent with `startGatewayAgent` once
 * the clusters are signed for its new keys.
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
    await withRetries(deps, async (signal) => await credential.revokeEarlier?.(signal))
  }

  // The coordinator has just restarted.
  const clouds = await repeatIfLost(() => allItems((page) => api.clouds.list(page), call))
  const own = clouds.filter(({ owner }) => owner === undefined)
  const cloud = own.find((one) => one.gateway?.id === gateway.id) ?? own.find(({ name }) => name === gateway.cloudName)
  if (cloud === undefined)
    throw new GatewayError('gateway-failed', 'The coordinator does not list its cloud', { hint: 'Run "muster up".' })
  const coordinatorUrl = gateway.hasCoordinator ? LOCAL_COORDINATOR : api.baseUrl
  const isEnrolled = cloud.isEnrolled && cloud.peer === status.enrollment?.peer
  const issued = isEnrolled
    ? undefined
    : await deps.device.reauthenticate(api.baseUrl, `replace the agent's keys for the cloud ${cloud.name}`, (session) =>
        session.clouds.renewToken(cloud.id, call),
      )
  // A new token makes the coordinator forget the gateway.
  if (issued !== undefined && cloud.gateway !== undefined)
    await api.clouds.change(cloud.id, { gateway: cloud.gateway }, call)
  const token = issued && joinEnrollmentToken(issued.token, client.keyring())
  const keys = await remote.call('connect', { coordinatorUrl, ...withoutUndefined({ token }) })
  await client.pin(verifiedAgentPin(cloud.name, keys))
  return {
    agent: { cloudId: cloud.id, ...keys },
    isCredentialExposed: isCredentialExpiring && credential === undefined,
  }
}

/** Starts a gateway's agent, or restarts it. @throws {GatewayError} */
export async function startGatewayAgent(deps: GatewayDeps, gateway: GatewayRecord): Promise<void> {
  await callGateway(deps, gateway, 'restartAgent', {})
}

/** Waits for a request that an interrupted command has left running, during which the coordinator may be stopped. */
export async function waitUntilIdle(deps: GatewayDeps, gateway: GatewayRecord): Promise<void> {
  await runOnGateway(deps, gateway, exclusively(['true']))
}
