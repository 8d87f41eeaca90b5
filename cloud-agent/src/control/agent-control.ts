import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { CloudMachinesRequest, type CloudMachinesResponse } from '@muster/protocol/wire/clusters/cloud-machines.ts'
import { Refusal } from '@muster/runtime/control/control-error.ts'
import { createControlService } from '@muster/runtime/control/control-service.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import type { OwnerKeyrings } from '../access/owner-keyrings.ts'
import { PROGRAM } from '../config/agent-version.ts'
import type { Deployments } from '../deployments/deployments.ts'
import { readKeyringPins } from '../enrollment/keyring-pins.ts'
import { ClustersCommand, handleClustersCommand } from './end-cluster.ts'
import type { ListedMachine } from './machine-list.ts'

/** File name of the control socket in the state folder. */
export const CONTROL_SOCKET = 'agent.sock'
/** Version of the control protocol. */
export const CONTROL_VERSION = 1
const MAX_REQUEST_BYTES = 65_536

const MachinesCommand = Type.Object({ command: Type.Literal('machines'), request: CloudMachinesRequest })

/** Dependencies of `createAgentControl`. */
export interface AgentControlDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly stateFolder: string
  /** @throws {CloudError} if the instances cannot be listed */
  machines(signal: AbortSignal): Promise<readonly ListedMachine[]>
  /** Whoever can open the socket can also read the cloud's credentials, so these requests need no signature. */
  handleMachines(request: CloudMachinesRequest): CloudMachinesResponse
  /** Clears the backoffs for errors that an operator has to fix, so that launches are retried now. */
  retryNow(): void
  readonly deployments: Pick<Deployments, 'all' | 'end'>
  readonly keyrings: Pick<OwnerKeyrings, 'pin' | 'of'>
  /** Called after the pinned keyrings were read again. */
  onPinned(): void
}

/** Serves the local control socket: `instances` (the running agent holds the journal lock), `machines`, `clusters`, `try-again`, `trust`. */
export function createAgentControl(deps: AgentControlDeps): Service {
  return createControlService({
    ...deps,
    socket: join(deps.stateFolder, CONTROL_SOCKET),
    version: CONTROL_VERSION,
    program: PROGRAM,
    maxRequestBytes: MAX_REQUEST_BYTES,
    async handle(message, client) {
      const { command } = message
      if (Value.Check(MachinesCommand, message)) {
        await client.send(deps.handleMachines(message.request))
        return true
      }
      if (Value.Check(ClustersCommand, message)) {
        await client.send(handleClustersCommand(message, deps.deployments))
        return true
      }
      if (command === 'try-again') {
        deps.retryNow()
        await client.send({ type: 'trying' })
        return true
      }
      if (command === 'trust') {
        const pins = await readKeyringPins(deps.stateFolder)
        for (const pin of pins) deps.keyrings.pin(pin)
        deps.onPinned()
        const namesOf = (account: string) => deps.keyrings.of(account)?.clients.map(({ name }) => name) ?? []
        const trusted = {
          type: 'trusted',
          clients: Object.fromEntries(pins.map(({ accountId }) => [accountId, namesOf(accountId)])),
        }
        await client.send(trusted)
        return true
      }
      if (command !== 'instances') return false
      const machines = await deps.machines(client.signal).catch((error: unknown) => {
        client.signal.throwIfAborted()
        throw new Refusal('unavailable', messageOf(error))
      })
      const response = { type: 'instances', machines }
      await client.send(response)
      return true
    },
  })
}
