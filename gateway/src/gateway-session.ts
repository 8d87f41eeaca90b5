import type { ApiClient } from '@muster/protocol/api/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { callGateway } from './access/gateway-commands.ts'
import { listGatewaysOf } from './access/gateway-records.ts'
import type { Computer, SshTarget } from './deps.ts'

/** The gateway that runs a coordinator, if this computer has ssh access to it. */
export async function findCoordinatorGateway(deps: Computer, server: string): Promise<SshTarget | undefined> {
  return (await listGatewaysOf(deps, server)).find(({ hasCoordinator }) => hasCoordinator)
}

/**
 * Starts a device sign-in and approves it on the gateway, which takes the place of the password that a gateway's owner lacks.
 *
 * @returns a device code that can be redeemed once, for a session that counts as re-authenticated
 * @throws {GatewayError}; {ApiError}
 */
export async function approveOnGateway(
  deps: Computer,
  gateway: SshTarget,
  api: ApiClient,
  login: string,
): Promise<Secret> {
  const { userCode, deviceCode } = await api.accounts.startDevice(
    { kind: 'command', clientName: 'muster, approved over ssh' },
    { signal: deps.signal },
  )
  await callGateway(deps, gateway, 'approve', { login, userCode })
  return new Secret(deviceCode)
}
