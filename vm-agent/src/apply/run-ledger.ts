import { join } from 'node:path'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { readStateText } from './state-text.ts'

/** Which scripts and once-only commands ran, by address, and for which context digest or script digest. */
export type RunLedger = ReadonlyMap<string, string>

const Stored = Type.Record(Type.String(), Type.String())

/** File of the ledger below a state directory. */
export const LEDGER_FILE = 'runs.json'

/** Reads the ledger; one that cannot be understood counts as empty, so that scripts run again rather than never. */
export async function readLedger(stateDirectory: string): Promise<RunLedger> {
  return decodeLedger(await readStateText(join(stateDirectory, LEDGER_FILE)))
}

/** The ledger in a text. */
function decodeLedger(text: string | null): RunLedger {
  return new Map(Object.entries(decodeJson(Stored, text) ?? {}))
}

/** The text of a ledger. */
export function encodeLedger(ledger: RunLedger): string {
  return `${JSON.stringify(Object.fromEntries(ledger), null, 2)}\n`
}
