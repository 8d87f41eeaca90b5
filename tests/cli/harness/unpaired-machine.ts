import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { admitGuests } from '@muster/protocol/orders/guests.ts'
import type { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import type { Person } from '../../running/account.ts'
import { claimByPin } from '../../running/claim.ts'
import { issueMachine, OBEDIENT } from './scripted-machine.ts'

/** The sender and recipient of a machine transfer. */
interface UnpairedMachineOptions {
  /** The coordinator's URL. */
  readonly url: string
  readonly person: Person
  /** The owner's client, which signs the transfer. */
  readonly client: OwnerClient
  /** Sign-in name. */
  readonly to: string
}

/** Pairs a machine, names it, and starts a transfer to another user. */
export async function addUnpairedMachine(
  { url, person, client, to }: UnpairedMachineOptions,
  name: string,
): Promise<void> {
  await client.synchronize()
  const machine = await issueMachine(url)
  const stop = new AbortController()
  const serving = machine.serve(OBEDIENT, stop.signal)
  const claimed = await claimByPin(person, machine.pin)
  await claimed.connect()
  const { machineId } = await claimed.introduce(client)
  stop.abort()
  const { obeying } = await serving
  const status: MachineStatus = {
    ...{ state: 'paired', hostname: name, addresses: [], agentVersion: '0.1.0' },
    canChangeOwner: true,
  }
  await obeying.machines.exchange({ status, keyring: 0, responses: [], received: [], waitMs: 0 })
  const { machines } = person.api
  await machines.change(machineId, { name }, (await machines.get(machineId)).etag)
  await machines.shares.set(machineId, { with: to, right: 'own' })
  await admitGuests(client, machineId, () => true)
}
