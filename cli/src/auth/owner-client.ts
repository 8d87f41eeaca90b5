import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { readLoginKey } from '@muster/gateway/access/gateway-ssh.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import {
  type ClientKeys,
  type ClientRecord,
  generateClientKeys,
  linkOfKeys,
  type OwnerClient,
  openClient,
  requireLinked,
} from '@muster/protocol/orders/client.ts'
import { openKeyClient } from '@muster/protocol/orders/client-key.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { type OwnedMachine, openMachine } from '@muster/protocol/orders/owned-machine.ts'
import { openParty } from '@muster/protocol/orders/party.ts'
import { withOwnSshKeys, withRevokedSshKeys } from '@muster/protocol/orders/ssh-keys.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { CliDeps } from '../deps.ts'
import { createKeyStore, readRevokedSshKeys, readStoredRecords } from '../files/key-file.ts'
import { findLocalKeys } from '../ssh/public-keys.ts'
import { readSecretLine } from './read-secret.ts'
import { accountOf } from './server.ts'

/** Opens this CLI as a client of the account and syncs the keyring with the account's other clients. */
export async function openOwnerClient(deps: CliDeps, api: ApiClient): Promise<OwnerClient> {
  const client = await openReadingClient(deps, api)
  if ((await client.synchronize(deps.signal)) && client.hasMemory) await listSshKeys(deps, client)
  return client
}

/**
 * Adds this computer's ssh keys to the keyring, so that its removal can revoke them. It also adds the keys that were
 * revoked at another coordinator, such as one that `muster down` has deleted.
 */
async function listSshKeys(deps: CliDeps, client: OwnerClient): Promise<void> {
  try {
    const keys = [(await readLoginKey(deps)) ?? [], (await findLocalKeys(deps)).map(({ key }) => key)].flat()
    const revoked = await readRevokedSshKeys(deps)
    const change = (keyring: Keyring) =>
      withOwnSshKeys(withRevokedSshKeys(keyring, revoked), client.party.signer, keys.map(keyFingerprint))
    if (change(client.keyring()) !== client.keyring()) await client.amend(change, deps.signal)
  } catch (error) {
    // The token may not allow it. A key that is not listed is shown for review when a device is removed.
    if (!(error instanceof CodedError)) throw error
  }
}

/** `openOwnerClient` for pairing, which only a linked device may do. @throws {OrderError} unknown-client */
export async function openLinkedClient(deps: CliDeps, api: ApiClient): Promise<OwnerClient> {
  return await requireLinked(await openReadingClient(deps, api), deps.signal)
}

/** Opens this CLI's keys to verify what it reads. Unlike `openOwnerClient`, it changes nothing at the coordinator. */
export async function openReadingClient(deps: CliDeps, api: ApiClient): Promise<OwnerClient> {
  const key = await readClientKey(deps)
  return key === undefined ? await openStoredClient(deps, api) : await openClientOfKey(deps, api, key)
}

/** Opens the keys in this CLI's configuration folder. @param keys - used if it has none for the account */
export async function openStoredClient(deps: CliDeps, api: ApiClient, keys?: ClientKeys): Promise<OwnerClient> {
  const options = await optionsOf(deps, api)
  const store = createKeyStore(deps, `${coordinatorIdentity(api.baseUrl)} ${options.accountId}`)
  return await openClient({ ...options, name: nameOf(deps), store, keys })
}

/** Opens the keys with which this CLI can be linked. If it turns out to have been removed, those are new ones. */
export async function openLinkableClient(deps: CliDeps, api: ApiClient): Promise<OwnerClient> {
  await (await openStoredClient(deps, api)).synchronize(deps.signal)
  return await openStoredClient(deps, api)
}

/** Opens the client of a key. Nothing is stored. @throws {OrderError} unknown-client */
export async function openClientOfKey(deps: CliDeps, api: ApiClient, key: Secret): Promise<OwnerClient> {
  return await openKeyClient(key, await optionsOf(deps, api), deps.signal)
}

/** The client key in the environment, if any. @throws {CliError} bad-file */
export async function readClientKey(deps: CliDeps): Promise<Secret | undefined> {
  const { clientKey, clientKeyFile } = deps.environment
  if (clientKey !== undefined) return new Secret(clientKey)
  return clientKeyFile === undefined ? undefined : await readSecretLine(deps, clientKeyFile, 'client key')
}

/**
 * The keys with which this CLI asks to be linked while it signs in, before its account is known. Undefined if it is already
 * linked on this server.
 */
export async function keysToLink(deps: CliDeps, server: string) {
  const [record] = await storedRecords(deps, server)
  const isListed = record !== undefined && knowsClient(record.keyring, (await openParty(record.party)).keys.signing)
  if (isListed && record.keyring.version > 0) return undefined
  const keys: ClientKeys = isListed ? record : await generateClientKeys(deps.random)
  return { keys, link: await linkOfKeys(keys, nameOf(deps)) }
}

async function optionsOf({ random, clock, signal }: CliDeps, api: ApiClient) {
  const account = await accountOf(api, signal)
  return { api, accountId: account.id, random, now: () => isoTime(clock.now()) }
}

function nameOf({ environment }: CliDeps): string {
  return `muster on ${environment.hostname}`.replaceAll(/[@/]/g, ' ').slice(0, 100)
}

/** This CLI's keys for each account on a server, or on all servers. */
export async function storedRecords(deps: CliDeps, server?: string): Promise<readonly ClientRecord[]> {
  return Object.entries(await readStoredRecords(deps)).flatMap(([entry, record]) =>
    server === undefined || entry.startsWith(`${coordinatorIdentity(server)} `) ? [record] : [],
  )
}

/** Hint for a client that is not trusted yet. */
export const APPROVE_CLIENT_HINT = 'Run "muster device link" to approve it.'

/** Opens a channel for sending orders to a machine. @throws {OrderError} unknown-machine */
export function connectToMachine(deps: CliDeps, client: OwnerClient, machine: Machine): OwnedMachine {
  return openMachine(client, client.keysOf(machine), { clock: deps.clock, signal: deps.signal })
}
