import { type Static, Type } from 'typebox'
import { ApiError } from '../api/api-error.ts'
import type { ApiClient } from '../api/client.ts'
import { allItems } from '../api/paging.ts'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import type { RandomBytes } from '../ports.ts'
import { type Client, Keyring, MachineKeys, Welcome } from '../wire/accounts/keyring.ts'
import type { CloudAccess } from '../wire/clusters/cloud-access.ts'
import type { Machine } from '../wire/machines/machines.ts'
import { applyKeyrings, fetchKeyrings, knowsClient, signKeyring, withClient } from './keyring.ts'
import { encodeLink, type NewcomerLink } from './link.ts'
import { OrderError } from './order-error.ts'
import { generateParty, openParty, type Party } from './party.ts'
import { openSealed, sealFor } from './sealed.ts'
import { mergeSeen, type SeenList, SeenLists } from './seen-lists.ts'
import { readStatement, signStatement } from './statement.ts'

/** The stored state of a browser or CLI, for one account on one coordinator. Contains secret keys. */
export const ClientRecord = Type.Object({
  version: Type.Literal(1),
  party: Type.Object({ signing: Type.String(), sealing: Type.String() }),
  /** The newest trusted keyring. Its version is 0 until the account's other clients have admitted this one. */
  keyring: Keyring,
  /** The secret in this client's admission link. It is stored so that it survives a page reload. */
  linkSecret: Type.String(),
  /** The newest access lists and deployments seen for the account's clouds and clusters. */
  lists: Type.Optional(SeenLists),
  /** Fingerprints of what must never change unnoticed, such as a cloud's agent or the text of a context version. */
  pins: Type.Optional(Type.Record(Type.String(), Type.String())),
})
export type ClientRecord = Static<typeof ClientRecord>

/** The secrets of a client. They can be generated before its account is known. */
export type ClientKeys = Pick<ClientRecord, 'party' | 'linkSecret'>

/** Generates the secrets of a new client. */
export async function generateClientKeys(random: RandomBytes): Promise<ClientKeys> {
  return { party: await generateParty(random), linkSecret: encodeBase64url(random.bytes(16)) }
}

/** What `OwnerClient.link` will return for a client with these secrets. */
export async function linkOfKeys({ party, linkSecret }: ClientKeys, name: string): Promise<string> {
  return encodeLink({ ...(await openParty(party)).keys, name, secret: linkSecret })
}

/** Persists the record in browser storage or in a file with mode 0600. */
export interface ClientStore {
  load(): Promise<ClientRecord | undefined>
  save(record: ClientRecord): Promise<void>
  /** Runs a load and a save while no other tab or command does. It is needed if they share the store. */
  withLock?<T>(work: () => Promise<T>): Promise<T>
}

/** Dependencies of `openClient`. */
export interface ClientOptions {
  /** An API client signed in to this account. */
  readonly api: ApiClient
  readonly accountId: string
  /** A display name, for example "Firefox on laptop". */
  readonly name: string
  readonly store: ClientStore
  readonly random: RandomBytes
  /** RFC 3339. */
  readonly now: () => string
  /** Used if the store is empty. @default new ones */
  readonly keys?: ClientKeys | undefined
  /** Whether it starts the keyring of an account that has none. @default true */
  readonly mayBeFirst?: boolean
  /** Whether the store outlives the process. @default true */
  readonly hasMemory?: boolean
}

/** An owner's browser or CLI, which signs orders for their machines. */
export interface OwnerClient {
  readonly api: ApiClient
  readonly accountId: string
  readonly party: Party
  readonly random: RandomBytes
  /** False for a client key, which forgets its pins after every run. */
  readonly hasMemory: boolean
  /** This client's clock, in epoch milliseconds. */
  now(): number
  /** The authorized clients, as far as this client knows. */
  keyring(): Keyring
  /** Whether this client is among them. */
  isLinked(): boolean
  /**
   * Fetches keyring changes made by other clients.
   *
   * @returns whether the account's other clients, and the machines they paired, trust this one
   */
  synchronize(signal?: AbortSignal): Promise<boolean>
  /**
   * Encodes this client's keys and secret so that another client can admit it. Meant for a URL fragment, which is never
   * sent to a server.
   */
  link(): string
  /** Admits the client that produced this link. @throws {OrderError} unknown-client, protocol, keyring-changed */
  admit(link: NewcomerLink & Pick<Client, 'kind'>, signal?: AbortSignal): Promise<void>
  /**
   * Publishes the next version of the keyring. If that drops clients, it first signs the machines' keys that they signed.
   *
   * @param change - called once per attempt, with the newest keyring. If it returns that, nothing is published
   * @throws {OrderError} unknown-client, keyring-changed
   */
  amend(change: (keyring: Keyring) => Keyring, signal?: AbortSignal): Promise<void>
  /**
   * Replaces the coordinator's keyring with the one that this client knows, or with this client alone if it is not linked.
   * Machines and agents accept the result only if they already trust this client.
   *
   * @param session - a session that has just signed in again
   * @throws {ApiError} confirmation-needed, keyring-changed
   */
  reset(session: ApiClient, signal?: AbortSignal): Promise<void>
  /** Shares the keys of a newly paired machine with the account's other clients. */
  publishMachine(keys: MachineKeys, signal?: AbortSignal): Promise<void>
  /**
   * Returns the verified keys of a machine that accepts this client's orders.
   *
   * @throws {OrderError} unknown-machine - it was not paired by a trusted client; unknown-client - this client is not linked
   */
  keysOf(machine: Pick<Machine, 'id' | 'keys'>): MachineKeys
  /** The newest access list that this client has seen for a cloud. */
  seenList(id: string): Promise<SeenList | undefined>
  /** Stores a list signed by one of the account's clients, unless a newer one is already stored. */
  rememberList(id: string, list: SeenList): Promise<void>
  /** The fingerprints that this client has pinned, by name. */
  pins(): Promise<Readonly<Record<string, string>>>
  /** Adds or replaces pins. */
  pin(pins: Readonly<Record<string, string>>): Promise<void>
  /** The current keyring. @throws {OrderError} unknown-client - this client is not in it, so nobody accepts its signature */
  requireAdmitted(): Keyring
  /** Signs the access list of one of the account's clouds. @throws {OrderError} unknown-client */
  signAccess(access: CloudAccess): string
}

const MAX_SYNC_ATTEMPTS = 3

/** Loads the client, generating its keys on first use. */
export async function openClient(options: ClientOptions): Promise<OwnerClient> {
  const { api, accountId, store, random } = options
  const opened = await openRecord(options)
  const { party } = opened
  const self = { ...party.keys, name: options.name, addedAt: options.now() }
  let record = opened.record

  async function keep(update: RecordUpdate): Promise<void> {
    await withLock(store, async () => {
      await reloadRecord()
      record = withUpdate(record, update)
      await store.save(record)
    })
  }

  /** Merges in whatever another browser tab or command has stored in the meantime. */
  async function reloadRecord(): Promise<void> {
    const stored = await store.load()
    if (stored?.party.signing === record.party.signing) record = withUpdate(record, stored)
  }

  /** Signs and uploads a keyring. @param after - the version that the coordinator has */
  async function publish(
    keyring: Keyring,
    after: number,
    signal?: AbortSignal,
    welcome?: { readonly for: string; readonly body: string },
  ): Promise<void> {
    const { version } = keyring
    const statement = signKeyring(keyring, party.signer)
    const change = { version, statement, ...(version === after + 1 ? {} : { after }) }
    try {
      await api.orders.changeKeyring({ ...change, ...(welcome === undefined ? {} : { welcome }) }, { signal })
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'keyring-changed') throw error
      throw new OrderError('keyring-changed', 'Another browser or CLI just changed the list', {
        cause: error,
        hint: 'Try again.',
      })
    }
    await keep({ keyring })
  }

  /** Starts again if another client, or another command with the same keys, published a version first. */
  async function retryIfChanged<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        await reloadRecord()
        return await work()
      } catch (error) {
        const isRace = error instanceof OrderError && error.code === 'keyring-changed'
        if (!isRace || attempt >= MAX_SYNC_ATTEMPTS) throw error
      }
    }
  }

  function synchronize(signal?: AbortSignal): Promise<boolean> {
    return retryIfChanged(() => synchronizeOnce(signal))
  }

  async function amendOnce(change: (keyring: Keyring) => Keyring, signal?: AbortSignal): Promise<void> {
    await synchronizeOnce(signal)
    const before = requireKnown()
    const keyring = change(before)
    if (keyring === before) return
    const isDropped = (key: string) => knowsClient(before, key) && !knowsClient(keyring, key)
    const dropsClients = before.clients.some(({ signing }) => isDropped(signing))
    for (const machine of dropsClients ? await allItems((page) => api.machines.list(page), { signal }) : []) {
      if (machine.keys === undefined || !isDropped(signerOf(machine.keys))) continue
      await api.machines.setKeys(machine.id, { statement: signKeys(keysOf(machine)) }, { signal })
    }
    await publish({ ...keyring, version: before.version + 1 }, before.version, signal)
  }

  async function synchronizeOnce(signal?: AbortSignal): Promise<boolean> {
    const query = { after: record.keyring.version, for: party.keys.signing }
    const stored = await fetchKeyrings(api, query, { signal })
    if (query.after > stored.version) return await restore(stored.version, signal)
    if (stored.version === 0) {
      if (options.mayBeFirst === false) return false
      await publish({ ...record.keyring, version: 1, clients: [self] }, 0, signal)
      return true
    }
    const statements = stored.statements.map(decodeBase64url)
    const keyring = applyKeyrings(record.keyring, statements)
    if (keyring !== record.keyring) await keep({ keyring })
    if (record.keyring.version === stored.version) return isListed(record, party)
    const welcomed = stored.welcome === undefined ? undefined : await readWelcome(record, party, stored.welcome)
    if (welcomed === undefined || welcomed.version <= record.keyring.version) return false
    // Other clients may have been linked or removed since the welcome, and so may this one.
    const current = applyKeyrings(welcomed, statements)
    if (current.version !== stored.version || !knowsClient(current, party.keys.signing)) return false
    // A client key stores nothing, so it follows the keyring from a version that it has signed itself.
    await publish({ ...current, version: stored.version + 1 }, stored.version, signal)
    return true
  }

  /**
   * Re-uploads a keyring that the coordinator has lost, for example after a restore from backup. The version stays the
   * same, so a lying coordinator cannot trick this client into overriding other clients' changes.
   *
   * @returns whether the coordinator already knew this client
   */
  async function restore(after: number, signal?: AbortSignal): Promise<boolean> {
    try {
      await publish(record.keyring, after, signal)
      return true
    } catch (error) {
      if (!(error instanceof ApiError && error.code === 'wrong-statement')) throw error
      return false
    }
  }

  function requireKnown(): Keyring {
    if (record.keyring.version > 0 && isListed(record, party)) return record.keyring
    throw notLinked()
  }

  function signKeys(keys: MachineKeys): string {
    return encodeBase64url(signStatement('machine-keys', keys, party.signer))
  }

  function keysOf(machine: Pick<Machine, 'id' | 'keys'>): MachineKeys {
    if (!isListed(record, party)) throw removedClient()
    requireKnown()
    const { id, keys } = machine
    const statement = keys === undefined ? undefined : readStatement('machine-keys', MachineKeys, decodeBase64url(keys))
    const isOurs = statement?.value.machineId === id && statement.value.accountId === accountId
    if (statement !== undefined && isOurs && knowsClient(record.keyring, statement.by)) return statement.value
    throw unknownMachine(statement === undefined)
  }

  return {
    api,
    accountId,
    party,
    random,
    hasMemory: options.hasMemory ?? true,
    now: () => Date.parse(options.now()),
    keyring: () => record.keyring,
    isLinked: () => record.keyring.version > 0 && isListed(record, party),
    synchronize,
    link: () => encodeLink({ ...self, secret: record.linkSecret }),
    async admit({ secret, ...newcomer }, signal) {
      await synchronize(signal)
      const client: Client = { ...newcomer, addedAt: options.now() }
      const keyring = withClient(requireKnown(), client)
      const welcome = signStatement('welcome', { secret, keyring } satisfies Welcome, party.signer)
      const body = await sealFor([client.sealing], welcome)
      await publish(keyring, keyring.version - 1, signal, { for: client.signing, body })
    },
    amend: (change, signal) => retryIfChanged(() => amendOnce(change, signal)),
    async reset(session, signal) {
      const { version: after } = await api.orders.keyring({ after: record.keyring.version, signal })
      const clients = record.keyring.version > 0 && isListed(record, party) ? record.keyring.clients : [self]
      const version = Math.max(after, record.keyring.version) + 1
      const keyring = { ...record.keyring, version, clients, lastRemoval: version }
      const statement = signKeyring(keyring, party.signer)
      await session.orders.changeKeyring({ version: keyring.version, after, statement, isReset: true }, { signal })
      await keep({ keyring })
    },
    async publishMachine(keys, signal) {
      await api.machines.setKeys(keys.machineId, { statement: signKeys(keys) }, { signal })
    },
    keysOf,
    async seenList(id) {
      await reloadRecord()
      return record.lists?.[id]
    },
    rememberList: (id, list) => keep({ lists: { [id]: list } }),
    async pins() {
      await reloadRecord()
      return record.pins ?? {}
    },
    pin: (pins) => keep({ pins }),
    requireAdmitted: requireKnown,
    signAccess(access) {
      requireKnown()
      return encodeBase64url(signStatement('cloud-access', access, party.signer))
    },
  }
}

/**
 * Checks that the account's other clients trust this one. Call it before using up a PIN.
 *
 * @throws {OrderError} unknown-client
 */
export async function requireLinked(client: OwnerClient, signal?: AbortSignal): Promise<OwnerClient> {
  if (!(await client.synchronize(signal))) throw notLinked()
  return client
}

/** False once another client has removed this one. */
function isListed({ keyring }: ClientRecord, party: Party): boolean {
  return knowsClient(keyring, party.keys.signing)
}

type RecordUpdate = Partial<Pick<ClientRecord, 'keyring' | 'lists' | 'pins'>>

/** Merges an update into the record, keeping the newer version of each list. */
function withUpdate(record: ClientRecord, { keyring, lists, pins }: RecordUpdate): ClientRecord {
  const isNewer = keyring !== undefined && keyring.version > record.keyring.version
  return {
    ...record,
    keyring: isNewer ? keyring : record.keyring,
    lists: mergeSeen(record.lists, lists),
    pins: mergePins(record.pins, pins),
  }
}

/** Maximum number of pins, to fit in browser storage. The most recently confirmed ones are kept. */
const MAX_PINS = 4000

function mergePins(known: ClientRecord['pins'] = {}, update: ClientRecord['pins'] = {}): Record<string, string> {
  const others = Object.entries(known).filter(([name]) => !Object.hasOwn(update, name))
  return Object.fromEntries([...others, ...Object.entries(update)].slice(-MAX_PINS))
}

async function openRecord(options: ClientOptions): Promise<{ record: ClientRecord; party: Party }> {
  const { accountId, store, random, name } = options
  const stored = await store.load()
  const known = stored?.keyring.accountId === accountId ? await openParty(stored.party) : undefined
  // A client that was removed starts with new keys, because a thief may have the old ones.
  if (stored !== undefined && known !== undefined && isListed(stored, known)) return { record: stored, party: known }
  const { party: secrets, linkSecret } = options.keys ?? (await generateClientKeys(random))
  const party = await openParty(secrets)
  const self = { ...party.keys, name, addedAt: options.now() }
  const keyring = { accountId, version: 0, clients: [self] }
  const record = { version: 1, party: secrets, keyring, linkSecret } as const
  const saved = await withLock(store, async () => {
    // Another tab or command may have generated keys in the meantime, and published them.
    const other = await store.load()
    if (other?.keyring.accountId === accountId && other.party.signing !== stored?.party.signing) return other
    await store.save(record)
    return record
  })
  return { record: saved, party: saved === record ? party : await openParty(saved.party) }
}

function withLock<T>(store: ClientStore, work: () => Promise<T>): Promise<T> {
  return store.withLock === undefined ? work() : store.withLock(work)
}

/** Reads the keyring from a welcome; undefined unless the welcome proves knowledge of this client's link secret. */
async function readWelcome(record: ClientRecord, party: Party, sealed: string): Promise<Keyring | undefined> {
  try {
    const { by, value } = readStatement('welcome', Welcome, await openSealed(party.identity, sealed))
    const { secret, keyring } = value
    const isMeant = secret === record.linkSecret && keyring.accountId === record.keyring.accountId
    return isMeant && knowsClient(keyring, by) && knowsClient(keyring, party.keys.signing) ? keyring : undefined
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return undefined
  }
}

function signerOf(statement: string): string {
  return readStatement('machine-keys', MachineKeys, decodeBase64url(statement)).by
}

function notLinked(): OrderError {
  return new OrderError('unknown-client', 'This browser or CLI is not linked to your account', {
    hint: 'Get its link with "muster device link" or from Settings, and open the link on a device that is already linked.',
  })
}

function removedClient(): OrderError {
  return new OrderError('unknown-client', 'The key of this browser or CLI was removed', {
    hint: 'Authorize it again: get its link from Settings or "muster device link", and open the link on a device that your machines trust.',
  })
}

function unknownMachine(hasNoKeys: boolean): OrderError {
  return new OrderError(
    'unknown-machine',
    hasNoKeys
      ? 'This machine does not accept orders yet'
      : 'This machine was paired by a device that is no longer linked to your account',
    { hint: 'Run "muster-agent pair --add" on the machine as root, and enter the PIN it shows.' },
  )
}
