import { join } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { AccountId } from '@muster/protocol/wire/accounts/accounts.ts'
import { Timestamp } from '@muster/protocol/wire/common.ts'
import { MachineId } from '@muster/protocol/wire/machines/machines.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { Type } from 'typebox'
import { readStateRecord, removeStateFile, writeStateRecord } from './state-file.ts'

/** The pairing of a machine, as it is stored. */
export interface PairingRecord {
  readonly coordinatorUrl: string
  readonly machineId: string
  /** Authenticates `/machines/self/…`. */
  readonly machineToken: string
  readonly owner: { readonly accountId: string; readonly login: string }
  /** Epoch milliseconds. */
  readonly pairedAt: number
}

/** Name of the record in the state directory, mode 0600. */
export const PAIRING_RECORD_FILE = 'machine.json'

const StoredRecord = Type.Object({
  version: Type.Literal(1),
  coordinatorUrl: Type.String({ minLength: 1, maxLength: 2000 }),
  machineId: MachineId,
  machineToken: Type.String({ minLength: 1, maxLength: 1000 }),
  owner: Type.Object({ accountId: AccountId, login: Type.String({ minLength: 1, maxLength: 100 }) }),
  pairedAt: Timestamp,
})
const FORMAT = storedFormat('vm-agent/pairing', StoredRecord, {
  recovery: 'Restore it from a backup, or move it out of the folder and pair the machine again with the new PIN.',
})

/**
 * Reads the record; undefined when the machine is not paired.
 *
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function loadPairingRecord(stateDir: string): Promise<PairingRecord | undefined> {
  const stored = await readStateRecord(join(stateDir, PAIRING_RECORD_FILE), FORMAT)
  if (stored === undefined) return undefined
  const { version: _, pairedAt, ...rest } = stored
  return { ...rest, pairedAt: Date.parse(pairedAt) }
}

/** @throws {AgentError} state-unusable */
export async function savePairingRecord(stateDir: string, record: PairingRecord): Promise<void> {
  const stored = { version: 1, ...record, pairedAt: isoTime(record.pairedAt) }
  await writeStateRecord(join(stateDir, PAIRING_RECORD_FILE), stored)
}

/** Deletes the pairing record. The applied configuration is not affected. @throws {AgentError} state-unusable */
export async function dropPairingRecord(stateDir: string): Promise<void> {
  await removeStateFile(join(stateDir, PAIRING_RECORD_FILE))
}
