import { Secret } from '@muster/protocol/secret.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import type { GatewayDeps } from './deps.ts'
import type { CoordinatorGateway } from './gateway-session.ts'
import { decodeOutput, runLocally } from './local/processes.ts'
import { bootstrapOwner } from './remote/remote-agent.ts'

/** A token that expires sooner than this is replaced. */
export const RENEW_WITHIN_MS = 30 * DAY_MS

/** Replaces this computer's token. That takes access to the gateway itself, so a stolen token cannot extend its life. */
export async function renewToken(deps: GatewayDeps, gateway: CoordinatorGateway): Promise<Secret> {
  if (!('local' in gateway)) return new Secret((await bootstrapOwner(deps, gateway)).token)
  const args = ['bootstrap', '--gateway', gateway.local.id, '--login', 'owner']
  return new Secret(decodeOutput(Bootstrapped, await runLocally(deps, 'muster-coordinator', args)).token)
}
