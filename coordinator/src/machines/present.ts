import { MACHINE_SILENT_AFTER_MS, type Machine } from '@muster/protocol/wire/machines/machines.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import { wireTime } from '../wire-time.ts'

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
