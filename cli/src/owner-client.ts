import { join } from 'node:path'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { ClientRecord, type ClientStore, type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { type OwnedMachine, openMachine } from '@muster/protocol/orders/owned-machine.ts'
import { openParty, type Party } from '@muster/protocol/orders/party.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { Type } from 'typebox'
import { CliError } from './cli-error.ts'
import { readPrivateFile, writePrivateFile } from './private-file.ts'
import type { CliWorld } from './world.ts'

/** Keys of this command line by coordinator and account: machines obey orders that they sign. */
const KeysFile = Type.Object({ version: Type.Literal(1), clients: Type.Record(Type.String(), ClientRecord) })

const KEYS_FILE = 'keys.json'

const REMEDY =
  'Put it back from a backup. Or remove it: this command line then has to be let in again by "muster client link".'

/** Opens this command line as a client of the account, and reads what the account's other clients have changed. */
export async function openOwnerClient(world: CliWorld, api: ApiClient): Promise<OwnerClient> {
  const { account } = await api.accounts.session({ signal: world.signal })
  const client = await openClient({
    api,
    accountId: account.id,
    name: `muster on ${world.environment.hostname}`.replaceAll(/[@/]/g, ' ').slice(0, 100),
    store: createStore(world.environment.configFolder, `${api.baseUrl} ${account.id}`),
    random: world.random,
    now: () => isoTime(world.clock.now()),
  })
  await client.synchronize(world.signal)
  return client
}

/** Whether the other clients of the account know this one, so that machines and cloud agents obey it. */
export function isKnownClient(client: OwnerClient): boolean {
  return client.keyring().version > 0 && knowsClient(client.keyring(), client.party.keys.signing)
}

/** The next step for one that is not known. */
export const LET_IT_IN = 'Let it in: "muster client link" shows how.'

/** Keys with which this command line gives orders as an account. */
export interface StoredParty {
  readonly account: string
  readonly party: Party
}

/**
 * Keys of this command line, without asking the coordinator: one party for each account with which it has given orders.
 *
 * @throws {CliError} not-signed-in - it never has
 */
export async function storedParties({ environment }: CliWorld, server: string): Promise<readonly StoredParty[]> {
  const stored = await readKeys(environment.configFolder)
  const records = Object.entries(stored?.clients ?? {}).filter(([entry]) => entry.startsWith(`${server} `))
  const parties = await Promise.all(
    records.map(async ([, { keyring, party }]) => ({ account: keyring.accountId, party: await openParty(party) })),
  )
  if (parties.length > 0) return parties
  throw new CliError('not-signed-in', 'No cloud agent knows this command line yet', {
    hint: `While ${server} answers, run "muster client link" here. Or use a command line with which you have deployed.`,
  })
}

/** A machine to give orders to. @throws {OrderError} unknown-machine */
export function speakWith(world: CliWorld, client: OwnerClient, machine: Machine): OwnedMachine {
  return openMachine(client, client.keysOf(machine), { clock: world.clock, signal: world.signal })
}

function readKeys(configFolder: string) {
  return readPrivateFile(join(configFolder, KEYS_FILE), KeysFile, REMEDY)
}

function createStore(configFolder: string, entry: string): ClientStore {
  return {
    load: async () => (await readKeys(configFolder))?.clients[entry],
    async save(record) {
      const stored = (await readKeys(configFolder)) ?? { version: 1, clients: {} }
      await writePrivateFile(join(configFolder, KEYS_FILE), {
        ...stored,
        clients: { ...stored.clients, [entry]: record },
      })
    },
  }
}
