import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { MachineAccess } from '@muster/protocol/wire/machine-access.ts'
import { MACHINE_SILENT_AFTER_MS, type Machine } from '@muster/protocol/wire/machines.ts'
import { includesRight } from '@muster/protocol/wire/sharing.ts'
import type { Asker } from '../access.ts'
import { type NoticeFor, readNotices } from '../market/notices.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredMachine } from '../store/machines.ts'
import { GROUP_PROOF_MS } from '../store/provider-groups.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'
import { readWaiting } from './guests.ts'

/** Whether a machine was heard of lately. @param now - epoch ms */
export function isOnline({ lastSeenAt }: StoredMachine, now: number): boolean {
  return now - lastSeenAt <= MACHINE_SILENT_AFTER_MS
}

/** A machine as its owner sees it. @param now - epoch ms, decides whether it is online */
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

/** What the owner of a machine should know about its context. */
export function noticeFor({ ownerId, status }: StoredMachine, notices: NoticeFor): EntryNotice | undefined {
  const { id, version } = status.context ?? {}
  return id === undefined ? undefined : notices({ id, version, accountId: ownerId })
}

/** What the owner of a machine has signed for an account. */
function accessFor(accountId: string, list: MachineAccess | undefined): Pick<Machine, 'admitted' | 'transferVersion'> {
  const guest = list?.guests.find((one) => one.accountId === accountId)
  const admitted = guest?.clients.map(({ signing }) => signing) ?? []
  return list?.heir === accountId ? { admitted, transferVersion: list.version } : { admitted }
}

/** Machines as an account sees them: those of others without what only their owner can use. */
export async function presentMachines(
  read: Repositories,
  asker: Asker,
  machines: readonly StoredMachine[],
): Promise<Machine[]> {
  const sharing = await presentSharing(read, asker, machines)
  const used = [...sharing].flatMap(([id, { owner, right }]) => (owner && includesRight(right, 'use') ? [id] : []))
  const lists = await read.machineAccess.ofAll(used)
  const requests = await read.machineAccess.requestsOf(asker.accountId, used, asker.askedAt - GROUP_PROOF_MS)
  const own = machines.filter(({ ownerId }) => ownerId === asker.accountId).map(({ id }) => id)
  const waiting = await readWaiting(read, own, asker.askedAt)
  const notices = await readNotices(
    read,
    machines.flatMap(({ status }) => status.context?.id ?? []),
  )
  return machines.flatMap((machine) => {
    const notice = noticeFor(machine, notices)
    const presented = { ...presentMachine(machine, asker.askedAt), ...(notice === undefined ? {} : { notice }) }
    const shared = sharing.get(machine.id)
    if (shared === undefined) return []
    const logins = waiting.get(machine.id)
    if (shared.owner === undefined) return [logins === undefined ? presented : { ...presented, waiting: logins }]
    const { keys, status, ...rest } = presented
    const { pinRequests: _pinRequests, ...seen } = status
    const others = { ...rest, status: seen, ...shared }
    if (!used.includes(machine.id) || keys === undefined) return [others]
    const request = requests.get(machine.id)
    const asked = request && {
      accessRequest: request.declinedAt === null ? ('waiting' as const) : ('declined' as const),
    }
    return [{ ...others, keys, ...accessFor(asker.accountId, lists.get(machine.id)), ...asked }]
  })
}
