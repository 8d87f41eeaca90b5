import { gatewayCoordinatorCommand } from '@muster/clouds/cloud/gateway-setup.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { exclusively, requireSuccess } from './access/gateway-commands.ts'
import { listGatewaysOf } from './access/gateway-records.ts'
import { runOnGateway } from './access/gateway-ssh.ts'
import type { Computer, SshTarget } from './deps.ts'
import { type LocalGateway, readLocalGateway } from './local/layout.ts'
import { type ProgramDeps, runLocally } from './local/processes.ts'

/** Where a coordinator that `muster up` has set up runs. */
export type CoordinatorGateway = SshTarget | { readonly local: LocalGateway }

/** The gateway that runs a coordinator, if it is this computer, or this computer has ssh access to it. */
export async function findCoordinatorGateway(deps: Computer, server: string): Promise<CoordinatorGateway | undefined> {
  const local = await readLocalGateway(deps)
  if (local?.hasCoordinator === true && local.server === server) return { local }
  return (await listGatewaysOf(deps, server)).find(({ hasCoordinator }) => hasCoordinator)
}

/**
 * Starts a device sign-in and approves it on the gateway, which takes the place of the password that a gateway's owner lacks.
 *
 * @returns a device code that can be redeemed once, for a session that counts as re-authenticated
 * @throws {GatewayError}; {ApiError}
 */
export async function approveOnGateway(
  deps: ProgramDeps,
  gateway: CoordinatorGateway,
  api: ApiClient,
  login: string,
): Promise<Secret> {
  const name = `muster, approved ${'local' in gateway ? 'on this computer' : 'over ssh'}`
  const { userCode, deviceCode } = await api.accounts.startDevice(
    { kind: 'command', clientName: name },
    { signal: deps.signal },
  )
  const approve = ['user', 'approve', login, userCode]
  if ('local' in gateway) await runLocally(deps, 'muster-coordinator', approve)
  else requireSuccess(await runOnGateway(deps, gateway, exclusively(gatewayCoordinatorCommand(approve))))
  return new Secret(deviceCode)
}
