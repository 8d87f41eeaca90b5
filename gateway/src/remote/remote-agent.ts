import { hash } from 'node:crypto'
import {
  ConnectResult,
  GATEWAY_COORDINATOR_PORT,
  type GatewayStatus,
  gatewayCoordinatorCommand,
  gatewayUserCommand,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import { callGateway, requireSuccess } from '../access/gateway-commands.ts'
import { listGatewayRecords, saveGatewayRecord } from '../access/gateway-records.ts'
import { ensureLoginKey, runOnGateway, type SshTarget } from '../access/gateway-ssh.ts'
import type { GatewayDeps } from '../deps.ts'
import { GatewayError } from '../gateway-error.ts'
import type { GatewayRun } from './gateway-run.ts'

/** How an agent reaches the coordinator on its own gateway, whatever the gateway's address is. */
export const LOCAL_COORDINATOR = `http://127.0.0.1:${GATEWAY_COORDINATOR_PORT}`

/**
 * Refuses to move an agent to another coordinator, where its clusters would be unknown.
 *
 * @param server - undefined for the gateway's own coordinator
 * @throws {OperationError} usage
 */
export function requireSameCoordinator({ enrollment }: GatewayStatus, server: string | undefined): void {
  const current = enrollment?.coordinatorUrl
  if (current === undefined || coordinatorIdentity(current) === coordinatorIdentity(server ?? LOCAL_COORDINATOR)) return
  const isOwn = current === LOCAL_COORDINATOR
  throw new OperationError('usage', `This gateway ${isOwn ? 'runs its own coordinator' : `belongs to ${current}`}`, {
    hint: isOwn
      ? `Sign out of ${server} with "muster logout", and run "muster up" again.`
      : `Run "muster login --server ${current}", and then "muster up" again.`,
  })
}

/**
 * Issues this computer's token at a gateway's coordinator, and revokes its previous one.
 *
 * @param login - the name of the owner's account, if that is new
 */
export async function bootstrapOwner(deps: GatewayDeps, gateway: SshTarget, login = 'owner'): Promise<Bootstrapped> {
  // Two computers can have the same host name.
  const name = `${deps.device.name.slice(0, 90)} (${hash('sha256', await ensureLoginKey(deps)).slice(0, 6)})`
  const args = ['bootstrap', '--gateway', gateway.id, '--login', login, '--token-name', name]
  return await callGateway(deps, gateway, gatewayCoordinatorCommand(args), Bootstrapped)
}

/** Points the agents of other gateways to the new address of this gateway's coordinator, as far as they are reachable. */
export async function redirectGateways(run: GatewayRun, server: string): Promise<void> {
  const { deps } = run
  for (const record of await listGatewayRecords(deps)) {
    if (record.hasCoordinator || record.server === undefined || record.server === server) continue
    if (coordinatorIdentity(record.server) !== coordinatorIdentity(server)) continue
    run.step(`Pointing the gateway of ${record.cloudName} to the coordinator's new address`)
    try {
      await connectAgent(deps, record, server)
      await restartAgent(deps, record)
      await saveGatewayRecord(deps, { ...record, server })
    } catch (error) {
      if (!(error instanceof GatewayError)) throw error
      deps.emit({
        type: 'warning',
        message: `the gateway of ${record.cloudName} still uses the old address. ${messageOf(error)}`,
      })
    }
  }
}

/** Points an agent to its coordinator. @returns its public keys */
export function connectAgent(deps: GatewayDeps, target: SshTarget, coordinatorUrl: string) {
  const argv = gatewayUserCommand('muster-cloud-agent', ['gateway', 'connect'])
  return callGateway(deps, target, argv, ConnectResult, { coordinatorUrl })
}

/** The command that prints the end of the agent's log. */
export const AGENT_LOG = 'journalctl --unit muster-cloud-agent --lines=4 --output=cat --no-pager'

/** Restarts an agent. @throws {GatewayError} with the end of its log */
export async function restartAgent(deps: GatewayDeps, target: SshTarget): Promise<void> {
  requireSuccess(
    await runOnGateway(deps, target, `systemctl restart muster-cloud-agent || { ${AGENT_LOG} >&2; false; }`),
  )
}
