import { gatewayCoordinatorCommand } from '@muster/clouds/cloud/gateway-setup.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { CliDeps } from '../deps.ts'
import { exclusively, requireSuccess } from './gateway-commands.ts'
import { type GatewayRecord, listGatewaysOf } from './gateway-records.ts'
import { runOnGateway, type SshTarget } from './gateway-ssh.ts'

/** The gateway that runs a coordinator, if this computer has ssh access to it. */
export async function findCoordinatorGateway(deps: CliDeps, server: string): Promise<GatewayRecord | undefined> {
  return (await listGatewaysOf(deps, server)).find(({ hasCoordinator }) => hasCoordinator)
}

/**
 * Starts a device sign-in and approves it over ssh, which takes the place of the password that a gateway's owner lacks.
 *
 * @returns a device code that can be redeemed once, for a session that counts as re-authenticated
 * @throws {GatewayError}; {ApiError}
 */
export async function approveOverSsh(
  deps: CliDeps,
  gateway: SshTarget,
  api: ApiClient,
  login: string,
): Promise<Secret> {
  const { userCode, deviceCode } = await api.accounts.startDevice('command', 'muster, approved over ssh', {
    signal: deps.signal,
  })
  const approve = gatewayCoordinatorCommand(['user', 'approve', login, userCode])
  requireSuccess(await runOnGateway(deps, gateway, exclusively(approve)))
  return new Secret(deviceCode)
}
