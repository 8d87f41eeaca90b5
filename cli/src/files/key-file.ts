import { join } from 'node:path'
import { ClientRecord, type ClientStore } from '@muster/protocol/orders/client.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { MAX_REVOKED_SSH_KEYS } from '@muster/protocol/wire/accounts/keyring.ts'
import { withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { Type } from 'typebox'
import type { CliDeps } from '../deps.ts'

/** This CLI's signing keys, by coordinator and account. Machines accept the orders that they sign. */
const KeysFile = Type.Object({ version: Type.Literal(1), clients: Type.Record(Type.String(), ClientRecord) })

const FORMAT = storedFormat('cli/keys', KeysFile, {
  recovery:
    'Restore it from a backup, or move it out of the folder and approve this CLI again with "muster device link".',
})

type Deps = Pick<CliDeps, 'environment'>
type Records = Readonly<Record<string, ClientRecord>>

function pathOf({ environment }: Deps): string {
  return join(environment.configFolder, 'keys.json')
}

/** Reads all records, by `COORDINATOR ACCOUNT`. @throws {OperationError} bad-credentials-file */
export async function readStoredRecords(deps: Deps): Promise<Records> {
  return (await readPrivateFile(pathOf(deps), FORMAT))?.clients ?? {}
}

/** Adds or replaces records atomically. */
export function updateStoredRecords(deps: Deps, records: Records): Promise<void> {
  return withFileLock(pathOf(deps), () => writeRecords(deps, records))
}

/** The fingerprints of all revoked ssh keys that this computer has heard of, from any coordinator. */
export async function readRevokedSshKeys(deps: Deps): Promise<readonly string[]> {
  const records = Object.values(await readStoredRecords(deps))
  return [...new Set(records.flatMap(({ keyring }) => keyring.revokedSshKeys ?? []))].slice(-MAX_REVOKED_SSH_KEYS)
}

/** The store of one record. */
export function createKeyStore(deps: Deps, entry: string): ClientStore {
  return {
    withLock: (work) => withFileLock(pathOf(deps), work),
    load: async () => (await readStoredRecords(deps))[entry],
    save: (record) => writeRecords(deps, { [entry]: record }),
  }
}

async function writeRecords(deps: Deps, records: Records): Promise<void> {
  await writePrivateFile(pathOf(deps), { version: 1, clients: { ...(await readStoredRecords(deps)), ...records } })
}
