import { type AuthorizeRequest, gatewayUserCommand } from '@muster/clouds/cloud/gateway-setup.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { formatKeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import type { Computer, GatewayDeps, SshTarget } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import { callGateway, exclusively, requireSuccess } from './gateway-commands.ts'
import { listGatewaysOf } from './gateway-records.ts'
import { ensureLoginKey, runOnGateway } from './gateway-ssh.ts'

/**
 * Lets this computer sign in to a gateway, and revokes the ssh keys of clients that are no longer linked.
 *
 * @param others - further keys to add
 * @throws {GatewayError}; {OrderError} unknown-client
 */
export async function authorizeClients(
  deps: Computer,
  gateway: SshTarget,
  client: OwnerClient,
  others: AuthorizeRequest['added'] = [],
): Promise<void> {
  await callGateway(deps, gateway, 'authorize', await authorizeRequest(deps, client, others))
}

/** The request that `authorizeClients` makes. */
export async function authorizeRequest(
  deps: Computer,
  client: OwnerClient,
  others: AuthorizeRequest['added'] = [],
): Promise<AuthorizeRequest> {
  return {
    clients: client.requireAdmitted().clients.map(({ signing }) => signing),
    added: [{ client: client.party.keys.signing, key: await ensureLoginKey(deps) }, ...others],
  }
}

/** Revokes the ssh keys of removed clients on the account's gateways, and warns about each gateway that fails. */
export async function revokeOnGateways(deps: GatewayDeps, client: OwnerClient): Promise<void> {
  for (const gateway of await listGatewaysOf(deps, client.api.baseUrl)) {
    await authorizeClients(deps, gateway, client).catch((error: unknown) => {
      if (!(error instanceof GatewayError)) throw error
      deps.emit({
        type: 'warning',
        message: `removed clients can still sign in to the gateway of ${gateway.cloudName}. ${error.message}. Try again: muster device sync`,
      })
    })
  }
}

/** Makes the agents of the account's gateways trust a list of clients that was reset. @throws {GatewayError} */
export async function trustOnGateways(deps: GatewayDeps, client: OwnerClient): Promise<void> {
  const trust = gatewayUserCommand('muster-cloud-agent', ['trust', formatKeyringPin(client.keyring())])
  for (const gateway of await listGatewaysOf(deps, client.api.baseUrl)) {
    requireSuccess(await runOnGateway(deps, gateway, exclusively(trust)))
    await authorizeClients(deps, gateway, client)
    deps.emit({
      type: 'note',
      message: `The gateway of ${gateway.cloudName} and its agent now trust this list of clients.`,
    })
  }
}
