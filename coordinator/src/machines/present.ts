import { includesRight } from '@muster/protocol/wire/accounts/sharing.ts'
import type { MachineAccess } from '@muster/protocol/wire/machines/machine-access.ts'
import { MACHINE_SILENT_AFTER_MS, type Machine } from '@muster/protocol/wire/machines/machines.ts'
import type { Caller } from '../access.ts'
import { presentSharing } from '../sharing/present.ts'
import { GROUP_PROOF_MS } from '../store/accounts/provider-groups.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'
import { readWaiting } from './guests.ts'

/** Whether a machine has been seen recently. @param now - epoch ms */
export function isOnline({ lastSeenAt }: StoredMachine, now: number): boolean {
  return now - lastSeenAt <= MACHINE_SILENT_AFTER_MS
}

/** Converts a machine to its owner's view. @param now - epoch ms, for the online status */
export function presentMachine(machine: StoredMachine, now: number): Machine {
  const { id, name, pairedAt, lastSeenAt, status, keys } = machine
  return {
    id,
    name,
    pairedAt: wireTime(pairedAt),
    lastSeenAt: wireTime(lastSeenAt),
    isOnline: isOnline(machine, now),
    status,
    ...(keys === null ? {} : { keys }),
  }
}

/** Returns what the machine's signed list grants to an account. */
function accessFor(accountId: string, list: MachineAccess | undefined): Pick<Machine, 'admitted' | 'transferVersion'> {
  const guest = list?.guests.find((one) => one.accountId === accountId)
  const admitted = guest?.clients.map(({ signing }) => signing) ?? []
  return list?.heir === accountId ? { admitted, transferVersion: list.version } : { admitted }
}

/** Converts machines to an account's view. Shared machines omit owner-only fields. */
export async function presentMachines(
  read: Repositories,
  caller: Caller,
  machines: readonly StoredMachine[],
): Promise<Machine[]> {
  const sharing = await presentSharing(read, caller, machines)
  const used = [...sharing].flatMap(([id, { owner, right }]) => (owner && includesRight(right, 'use') ? [id] : []))
  const lists = await read.machineAccess.ofAll(used)
  const requests = await read.machineAccess.requestsOf(caller.accountId, used, caller.requestedAt - GROUP_PROOF_MS)
  const own = machines.filter(({ ownerId }) => ownerId === caller.accountId).map(({ id }) => id)
  const waiting = await readWaiting(read, own, caller.requestedAt)
  return machines.flatMap((machine) => {
    const presented = presentMachine(machine, caller.requestedAt)
    const shared = sharing.get(machine.id)
    if (shared === undefined) return []
    const logins = waiting.get(machine.id)
    if (shared.owner === undefined) return [logins === undefined ? presented : { ...presented, waiting: logins }]
    const { keys, status, ...rest } = presented
    const { pinRequests: _pinRequests, ...seen } = status
    const others = { ...rest, status: seen, ...shared }
    if (!used.includes(machine.id) || keys === undefined) return [others]
    const request = requests.get(machine.id)
    const requested = request && {
      accessRequest: request.declinedAt === null ? ('waiting' as const) : ('declined' as const),
    }
    return [{ ...others, keys, ...accessFor(caller.accountId, lists.get(machine.id)), ...requested }]
  })
}
