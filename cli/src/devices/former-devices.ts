import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { openParty } from '@muster/protocol/orders/party.ts'
import { sshKeysOf, withRevokedSshKeys } from '@muster/protocol/orders/ssh-keys.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { loadCredentials } from '../auth/credentials.ts'
import type { CliDeps } from '../deps.ts'
import { readStoredRecords, updateStoredRecords } from '../files/key-file.ts'

/*
 * `muster down` deletes a gateway's coordinator with its list of devices. Their ssh keys stay in the cluster's file, and
 * come back with the next `muster up`. So this computer's copy of that list still counts, and its devices can be removed.
 */

async function listFormerEntries(deps: CliDeps) {
  const { signIns } = await loadCredentials(deps.environment.configFolder)
  const current = Object.keys(signIns).map((server) => `${coordinatorIdentity(server)} `)
  const isFormer = (entry: string) => entry.startsWith('pin:') && !current.some((prefix) => entry.startsWith(prefix))
  return Object.entries(await readStoredRecords(deps)).filter(([entry]) => isFormer(entry))
}

/** The other computers that were linked to a deleted coordinator, and have ssh keys. */
export async function listFormerDevices(deps: CliDeps): Promise<readonly Client[]> {
  const devices: Client[] = []
  for (const [, { party, keyring }] of await listFormerEntries(deps)) {
    const { signing: self } = (await openParty(party)).keys
    devices.push(...keyring.clients.filter((one) => one.signing !== self && sshKeysOf(one).length > 0))
  }
  return devices
}

/** Drops devices from the lists of deleted coordinators, and records their ssh keys as revoked. */
export async function forgetFormerDevices(deps: CliDeps, devices: readonly Client[]): Promise<void> {
  const isLeaving = ({ signing }: Client) => devices.some((one) => one.signing === signing)
  const changed = (await listFormerEntries(deps)).flatMap(([entry, record]) => {
    const { clients } = record.keyring
    if (!clients.some(isLeaving)) return []
    const revoked = withRevokedSshKeys(record.keyring, clients.filter(isLeaving).flatMap(sshKeysOf))
    return [[entry, { ...record, keyring: { ...revoked, clients: clients.filter((one) => !isLeaving(one)) } }] as const]
  })
  if (changed.length > 0) await updateStoredRecords(deps, Object.fromEntries(changed))
}
