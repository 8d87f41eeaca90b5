import { type Static, Type } from 'typebox'
import { ApiError } from '../api/api-error.ts'
import type { ApiClient } from '../api/client.ts'
import { decodeBase64url, encodeBase64url } from '../encoding/bytes.ts'
import type { RandomBytes } from '../ports.ts'
import type { CloudAccess, CloudTakeOver } from '../wire/cloud-access.ts'
import { type Client, Keyring, MachineKeys, Welcome } from '../wire/keyring.ts'
import type { MachineAccess, TakeOver } from '../wire/machine-access.ts'
import type { Machine } from '../wire/machines.ts'
import { type KeyedMachine, keysForGuest, notOffered } from './guest-keys.ts'
import { knowsClient, signKeyring, takeKeyrings, withClient, withoutClient } from './keyring.ts'
import { encodeLink, type NewcomerLink } from './link.ts'
import { OrderError } from './order-error.ts'
import { drawParty, openParty, type Party } from './party.ts'
import { openSealed, sealFor } from './sealed.ts'
import { mergeSeen, type SeenList, SeenLists } from './seen-lists.ts'
import { readStatement, signStatement } from './statement.ts'

/** Stored state of a browser or command line, for one account at one coordinator. Holds secret keys. */
export const ClientRecord = Type.Object({
  version: Type.Literal(1),
  party: Type.Object({ signing: Type.String(), sealing: Type.String() }),
  /** The newest one that it believes; version 0 until the other clients of the account know this one. */
  keyring: Keyring,
  /** In the link that this client shows to be let in; kept, so that a page may be loaded again meanwhile. */
  linkSecret: Type.String(),
  /** The newest lists of who may use machines and clouds of the account. */
  lists: Type.Optional(SeenLists),
})
export type ClientRecord = Static<typeof ClientRecord>

/** Storage of the record: that of a browser, or a file of mode 0600. */
export interface ClientStore {
  load(): Promise<ClientRecord | undefined>
  save(record: ClientRecord): Promise<void>
}

/** Dependencies of `openClient`. */
export interface ClientOptions {
  /** Signed in as this account. */
  readonly api: ApiClient
  readonly accountId: string
  /** For people, for example "Firefox on laptop". */
  readonly name: string
  readonly store: ClientStore
  readonly random: RandomBytes
  /** RFC 3339. */
  readonly now: () => string
}

/** A browser or command line of an owner, which machines obey. */
export interface OwnerClient {
  readonly api: ApiClient
  readonly accountId: string
  readonly party: Party
  readonly random: RandomBytes
  /** Clients that may give orders, as far as this one knows. */
  keyring(): Keyring
  /**
   * Reads what the others have changed.
   *
   * @returns whether the account's other clients, and the machines that they have paired, know this one
   */
  synchronize(signal?: AbortSignal): Promise<boolean>
  /** Keys and secret of this client, by which another one lets it in: for the fragment of a link, which no server sees. */
  link(): string
  /** Lets the client in that shows this link. @throws {OrderError} unknown-client, protocol, keyring-changed */
  admit(link: NewcomerLink, signal?: AbortSignal): Promise<void>
  /** Takes the right to give orders from a client. @throws {OrderError} unknown-client, keyring-changed */
  remove(signingKey: string, machines: readonly Machine[], signal?: AbortSignal): Promise<void>
  /** Tells the other clients which keys a machine has that was just paired here. */
  publishMachine(keys: MachineKeys, signal?: AbortSignal): Promise<void>
  /**
   * Keys of a machine that obeys this client.
   *
   * @throws {OrderError} unknown-machine - it was not paired by a client that this one knows · unknown-client - its owner has not
   *   let this one in, or has removed it
   */
  keysOf(machine: KeyedMachine): MachineKeys
  /** The newest list of who may use a machine or cloud that this client has seen. */
  seenList(id: string): Promise<SeenList | undefined>
  /** Remembers a list that a client of the account has signed; an older one changes nothing. */
  rememberList(id: string, list: SeenList): Promise<void>
  /** Signs who may apply contexts to a machine of the account, or use a cloud of it. @throws {OrderError} unknown-client */
  signAccess(access: MachineAccess | CloudAccess): string
  /** Signs that the account accepts an offer of a cloud. @throws {OrderError} unknown-client */
  signTakeOver(cloudId: string, offer: number): string
  /**
   * Takes a machine over that its owner offers: from then on it obeys the clients of this account alone.
   *
   * @throws {OrderError} unknown-machine - the offer is not signed yet · unknown-client
   */
  takeOver(machineId: string, signal?: AbortSignal): Promise<void>
}

/** Opens the client; makes its keys at the first use. */
export async function openClient(options: ClientOptions): Promise<OwnerClient> {
  const { api, accountId, store, random } = options
  const opened = await openRecord(options)
  const { party } = opened
  const self = { ...party.keys, name: options.name, addedAt: options.now() }
  let record = opened.record

  async function keep(news: News): Promise<void> {
    await takeNews()
    record = withNews(record, news)
    await store.save(record)
  }

  /** Another page of this browser, or another command, may have learned more meanwhile. */
  async function takeNews(): Promise<void> {
    const stored = await store.load()
    if (stored?.party.signing === record.party.signing) record = withNews(record, stored)
  }

  /** @param after - version that the coordinator has */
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
      throw new OrderError('keyring-changed', 'Another browser or command line has changed the list just now', {
        cause: error,
        hint: 'Try again.',
      })
    }
    await keep({ keyring })
  }

  async function synchronize(signal?: AbortSignal): Promise<boolean> {
    const query = { after: record.keyring.version, for: party.keys.signing }
    const stored = await api.orders.keyring(query, { signal })
    if (query.after > stored.version) return await restore(stored.version, signal)
    if (stored.version === 0) {
      await publish({ ...record.keyring, version: 1, clients: [self] }, 0, signal)
      return true
    }
    const keyring = takeKeyrings(record.keyring, stored.statements.map(decodeBase64url))
    if (keyring !== record.keyring) await keep({ keyring })
    if (record.keyring.version === stored.version) return isListed(record, party)
    const welcomed = stored.welcome === undefined ? undefined : await readWelcome(record, party, stored.welcome)
    if (welcomed === undefined || welcomed.version <= record.keyring.version) return false
    // Signed by this client too, so that machines which know no other one take it.
    await publish({ ...welcomed, version: stored.version + 1 }, stored.version, signal)
    return true
  }

  /**
   * Gives the coordinator the list that it has lost, as after a restore from a backup. It keeps its version: a coordinator that only
   * says so cannot bring this client to sign above what others have changed.
   *
   * @returns whether the coordinator knows this client from before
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
    throw new OrderError('unknown-client', 'The other browsers of this account do not know this one yet', {
      hint: 'Open the link that this one shows in one of them.',
    })
  }

  function signKeys(keys: MachineKeys): string {
    return encodeBase64url(signStatement('machine-keys', keys, party.signer))
  }

  function keysOf(machine: KeyedMachine): MachineKeys {
    if (machine.owner !== undefined) return keysForGuest(machine, machine.owner, party.keys.signing)
    if (!isListed(record, party)) throw removedClient()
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
    keyring: () => record.keyring,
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
    async remove(signingKey, machines, signal) {
      await synchronize(signal)
      const keyring = withoutClient(requireKnown(), signingKey)
      // Statements of the removed client about machines are void afterwards.
      for (const machine of machines) {
        if (machine.keys === undefined || signerOf(machine.keys) !== signingKey) continue
        await api.machines.setKeys(machine.id, signKeys(keysOf(machine)), { signal })
      }
      await publish(keyring, keyring.version - 1, signal)
    },
    async publishMachine(keys, signal) {
      await api.machines.setKeys(keys.machineId, signKeys(keys), { signal })
    },
    keysOf,
    async seenList(id) {
      await takeNews()
      return record.lists?.[id]
    },
    rememberList: (id, list) => keep({ lists: { [id]: list } }),
    signAccess(access) {
      requireKnown()
      const purpose = 'cloudId' in access ? 'cloud-access' : 'machine-access'
      return encodeBase64url(signStatement(purpose, access, party.signer))
    },
    signTakeOver(cloudId, offer) {
      const accepted = { cloudId, offer, keyring: requireKnown() } satisfies CloudTakeOver
      return encodeBase64url(signStatement('take-over', accepted, party.signer))
    },
    async takeOver(machineId, signal) {
      const { value: machine } = await api.machines.get(machineId, { signal })
      // Repeated, since the answer was lost.
      if (machine.owner === undefined) return
      const { signing, sealing } = keysOf(machine)
      if (machine.offer === undefined) throw notOffered(machine.owner)
      const keyring = requireKnown()
      const accepted = { machineId, offer: machine.offer, keyring } satisfies TakeOver
      const statement = encodeBase64url(signStatement('take-over', accepted, party.signer))
      const keys = signKeys({ accountId, machineId, signing, sealing })
      await api.machines.takeOver(machineId, { statement, keys }, { signal })
    },
  }
}

/** False once another client has removed this one. */
function isListed({ keyring }: ClientRecord, party: Party): boolean {
  return knowsClient(keyring, party.keys.signing)
}

type News = Partial<Pick<ClientRecord, 'keyring' | 'lists'>>

/** Both together: of each list the newest. */
function withNews(record: ClientRecord, { keyring, lists }: News): ClientRecord {
  const isNewer = keyring !== undefined && keyring.version > record.keyring.version
  return { ...record, keyring: isNewer ? keyring : record.keyring, lists: mergeSeen(record.lists, lists) }
}

async function openRecord(options: ClientOptions): Promise<{ record: ClientRecord; party: Party }> {
  const { accountId, store, random, name } = options
  const stored = await store.load()
  if (stored?.keyring.accountId === accountId) return { record: stored, party: await openParty(stored.party) }
  const secrets = await drawParty(random)
  const party = await openParty(secrets)
  const self = { ...party.keys, name, addedAt: options.now() }
  const keyring = { accountId, version: 0, clients: [self] }
  const record = { version: 1, party: secrets, keyring, linkSecret: encodeBase64url(random.bytes(16)) } as const
  await store.save(record)
  return { record, party }
}

/** The keyring that a known client has left for this one; undefined when it does not know the secret of the link. */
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

function removedClient(): OrderError {
  return new OrderError('unknown-client', 'The key of this browser or command line was removed', {
    hint: 'Let it in again: open its link in one that your machines obey (Settings; in a terminal "muster client link").',
  })
}

function unknownMachine(hasNoKeys: boolean): OrderError {
  return new OrderError(
    'unknown-machine',
    hasNoKeys
      ? 'This machine takes no orders yet'
      : 'This machine was paired in a browser or command line that this one does not know',
    {
      hint: hasNoKeys
        ? 'Run "muster-agent pair --add" there as root, and type the PIN that it shows.'
        : 'Let this one in: open its link where the machine was paired (Settings; in a terminal "muster client link"). Or run "muster-agent pair --add" on the machine as root, and type its PIN.',
    },
  )
}
