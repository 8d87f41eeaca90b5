import { encodeBase64url } from '../encoding/bytes.ts'
import { Secret } from '../secret.ts'
import type { Client } from '../wire/accounts/keyring.ts'
import { type ClientOptions, type ClientRecord, generateClientKeys, type OwnerClient, openClient } from './client.ts'
import { decodeLink } from './link.ts'
import { OrderError } from './order-error.ts'
import type { StoredParty } from './party.ts'

/*
 * A client key is a whole client in one line of text, for a CI job or for recovery. It needs no other state: like every
 * client, it signs one version of the keyring when it is linked, and it follows the keyring from that version on.
 */

const FORMAT = /^mck_(acc_[0-9a-z]{26})\.([\w-]{43})\.(AGE-SECRET-KEY-1[0-9A-Z]{58})$/

/** The content of a client key. */
export interface ClientKey {
  readonly accountId: string
  readonly party: StoredParty
}

/** Encodes a client's secret keys as one line. */
export function encodeClientKey({ accountId, party }: ClientKey): Secret {
  return new Secret(`mck_${accountId}.${party.signing}.${party.sealing}`)
}

/** Decodes a client key, ignoring white space. @throws {OrderError} unknown-client - it is truncated or altered */
export function decodeClientKey(key: Secret): ClientKey {
  const [, accountId, signing, sealing] = FORMAT.exec(key.reveal().replaceAll(/\s/g, '')) ?? []
  if (accountId === undefined || signing === undefined || sealing === undefined) throw invalidKey()
  return { accountId, party: { signing, sealing } }
}

/** Creates a key and links it to the account. @throws {OrderError} as `OwnerClient.admit` */
export async function createClientKey(
  owner: OwnerClient,
  { name, now, kind = 'key' }: Pick<ClientOptions, 'name' | 'now'> & Pick<Client, 'kind'>,
  signal?: AbortSignal,
): Promise<Secret> {
  const { api, accountId, random } = owner
  const keys = await generateClientKeys(random)
  const client = await openClient({ api, accountId, name, now, random, keys, store: createMemoryStore() })
  await owner.admit({ ...decodeLink(client.link()), kind }, signal)
  if (!(await client.synchronize(signal)))
    throw new OrderError('keyring-changed', 'The key could not be linked', { hint: 'Try again.' })
  await owner.synchronize(signal)
  return encodeClientKey({ accountId, party: keys.party })
}

/**
 * Opens the client of a key, and brings its keyring up to date.
 *
 * @throws {OrderError} unknown-client - the key is invalid, was removed, or belongs to another account
 */
export async function openKeyClient(
  key: Secret,
  options: Pick<ClientOptions, 'api' | 'accountId' | 'random' | 'now'>,
  signal?: AbortSignal,
): Promise<OwnerClient> {
  const { accountId, party } = decodeClientKey(key)
  const keys = { party, linkSecret: encodeBase64url(options.random.bytes(16)) }
  const client = await openClient({
    ...options,
    name: 'key',
    keys,
    store: createMemoryStore(),
    mayBeFirst: false,
    hasMemory: false,
  }).catch((cause: unknown) => {
    throw invalidKey(cause)
  })
  if (accountId === options.accountId && (await client.synchronize(signal))) return client
  throw new OrderError('unknown-client', 'This client key was removed, or belongs to another account', {
    hint: 'Create a new one on a linked device: muster device export --new-key NAME',
  })
}

function createMemoryStore(): ClientOptions['store'] {
  let record: ClientRecord | undefined
  return {
    load: async () => record,
    async save(next) {
      record = next
    },
  }
}

function invalidKey(cause?: unknown): OrderError {
  return new OrderError('unknown-client', 'This is not a valid client key', {
    cause,
    hint: 'Copy the whole key, which starts with mck_.',
  })
}
