import { rm } from 'node:fs/promises'
import { decodeHostKey, encodeHostKey } from '@muster/contexts/cluster/host-key.ts'
import { findSuccessor } from '@muster/protocol/orders/succession.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { Type } from 'typebox'
import type { Computer, SshTarget } from '../deps.ts'
import { backupPaths, replacedKeysPath } from './gateway-records.ts'

/*
 * A gateway gets a new host key whenever a device is removed. What this computer has learned about that is kept apart from
 * the gateway's record, so that saving an older copy of the record cannot bring a former key back.
 */

/** The newest known host key for each replaced one. */
const ReplacedKeys = Type.Record(Type.String(), Type.String())
const FORMAT = storedFormat('cli/replaced-host-keys', ReplacedKeys, {
  recovery: 'Restore it from a backup, or move it out of the folder.',
})

async function readReplacedKeys(deps: Computer, id: string): Promise<Readonly<Record<string, string>>> {
  return (await readPrivateFile(replacedKeysPath(deps, id), FORMAT)) ?? {}
}

/** The host keys that a gateway may present now. */
export async function currentHostKeys(deps: Computer, { id, hostKeys }: SshTarget): Promise<string[]> {
  const replaced = await readReplacedKeys(deps, id)
  return hostKeys.map((key) => replaced[key] ?? key)
}

/**
 * Trusts the successor of a gateway's host key in its place. It also deletes this computer's backup of the gateway, whose
 * keys a removed device knows. The end of the command makes a new one.
 *
 * @param successions - from any source, because only what the trusted key has signed counts
 * @returns false if they name no successor
 */
export async function followHostKey(deps: Computer, target: SshTarget, successions: string): Promise<boolean> {
  for (const key of await currentHostKeys(deps, target)) {
    const found = findSuccessor(successions, decodeHostKey(key))
    if (found === undefined) continue
    const { sealed, attempt } = backupPaths(deps, target.id)
    for (const path of [attempt, sealed]) await rm(path, { force: true })
    const former = [...Object.keys(await readReplacedKeys(deps, target.id)), key]
    const replaced = Object.fromEntries(former.map((one) => [one, encodeHostKey(found)]))
    await writePrivateFile(replacedKeysPath(deps, target.id), replaced)
    return true
  }
  return false
}
