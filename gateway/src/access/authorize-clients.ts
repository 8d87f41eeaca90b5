import type { AuthorizeRequest } from '@muster/clouds/cloud/gateway-setup.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { Computer, SshTarget } from '../deps.ts'
import { callGateway } from './gateway-commands.ts'
import { ensureLoginKey } from './gateway-ssh.ts'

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
