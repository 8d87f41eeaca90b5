import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { PairingError } from '@muster/protocol/errors/coded-error.ts'
import { applyKeyrings, knowsClient } from '@muster/protocol/orders/keyring.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { type Purpose, readCheckedStatement, readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { Keyring, type KeyringChange, MachineKeys, type StoredKeyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { Static, TSchema } from 'typebox'
import { ApiError } from '../http/errors/api-error.ts'
import type { Parts } from '../parts.ts'
import type { StoredKeyring as KeyringVersion } from '../store/machines/keyrings.ts'
import type { StoredMachine } from '../store/machines/machines.ts'
import type { Repositories } from '../store/repositories.ts'
import type { Transaction } from '../store/store.ts'
import { cloudTopic, keyringTopic } from '../topics.ts'
import { requireNext } from './next-version.ts'

/**
 * Returns the keyring versions that a client has missed.
 *
 * @param signingKey - the client's key, if it is waiting for a welcome message
 */
export async function readKeyring(
  read: Repositories,
  accountId: string,
  query: { readonly after: number; readonly signingKey: string | undefined },
): Promise<StoredKeyring> {
  const { after, signingKey } = query
  const latest = await read.keyrings.latest(accountId)
  const statements = [...(await read.keyrings.after(accountId, after))]
  const welcome = signingKey === undefined ? undefined : await read.keyrings.welcome(accountId, signingKey)
  return { version: latest?.version ?? 0, statements, ...(welcome === undefined ? {} : { welcome }) }
}

/** Returns an account's latest keyring; undefined if it has none. */
export async function latestKeyring(
  read: Pick<Repositories, 'keyrings'>,
  accountId: string,
): Promise<Keyring | undefined> {
  const latest = await read.keyrings.latest(accountId)
  return latest && readCheckedStatement('keyring', Keyring, decodeBase64url(latest.statement))
}

/**
 * Saves the next keyring version. Machines and clients accept only versions signed by a client that they know. Any
 * other version would block all later ones, so it is rejected here, unless it is a reset. The caller authorizes
 * that.
 *
 * @returns whether it removes a device
 * @throws {ApiError} keyring-changed, wrong-statement
 */
export async function changeKeyring(
  parts: Parts,
  tx: Transaction,
  accountId: string,
  change: KeyringChange,
): Promise<boolean> {
  const { version, statement, welcome } = change
  const latest = await tx.keyrings.latest(accountId)
  // A retry after a lost response.
  if (latest?.version === version && latest.statement === statement) return false
  requireNext(latest?.version ?? 0, change)
  const { by, value } = readSigned('keyring', Keyring, statement)
  const before = change.isReset === true ? value : ((await latestKeyring(tx, accountId)) ?? value)
  if (value.accountId !== accountId || value.version !== version || !knowsClient(before, by)) {
    throw new ApiError('wrong-statement')
  }
  await storeKeyring(tx, { accountId, version, createdAt: parts.clock.now(), statement, welcome })
  // Not compared with the earlier `lastRemoval`, which a thief could have set to any number.
  return change.isReset !== true && (value.lastRemoval ?? 0) > (latest?.version ?? 0)
}

/**
 * Stores those versions of a chain that follow from a keyring. After a restore from backup, a signed definition can be
 * ahead of the store.
 *
 * @param chain - signed `Keyring`s, oldest first
 */
export async function advanceKeyring(
  { clock }: Parts,
  tx: Transaction,
  from: Keyring,
  chain: readonly string[],
): Promise<void> {
  let known = from
  for (const statement of chain) {
    const next = applyKeyrings(known, [decodeBase64url(statement)])
    const { accountId, version } = next
    if (next !== known)
      await storeKeyring(tx, { accountId, version, createdAt: clock.now(), statement, welcome: undefined })
    known = next
  }
}

async function storeKeyring(tx: Transaction, keyring: KeyringVersion): Promise<void> {
  const { accountId, version, createdAt } = keyring
  await tx.keyrings.insert(keyring)
  tx.notify(keyringTopic(accountId))
  // This version may list the client that signed a deployment which the store lacks.
  for (const cloudId of await tx.refusedUploads.retryOf(accountId)) tx.notify(cloudTopic(cloudId))
  await tx.events.append({
    accountId,
    at: createdAt,
    type: 'keyring-changed',
    subject: accountId,
    actor: accountId,
    data: { version },
  })
}

/** Stores a machine's signed keys for the owner's other clients. @throws {ApiError} wrong-statement */
export async function setMachineKeys(
  parts: Parts,
  tx: Transaction,
  machine: StoredMachine,
  statement: string,
): Promise<void> {
  if (machine.keys === statement) return
  const { value } = readSigned('machine-keys', MachineKeys, statement)
  if (value.machineId !== machine.id || value.accountId !== machine.ownerId) throw new ApiError('wrong-statement')
  await tx.machines.update({ ...machine, keys: statement })
  await tx.events.append({
    accountId: machine.ownerId,
    at: parts.clock.now(),
    type: 'machine-keys',
    subject: machine.id,
    actor: machine.ownerId,
  })
}

/** Verifies and decodes a statement from a client. @throws {ApiError} wrong-statement */
export function readSigned<S extends TSchema>(purpose: Purpose, schema: S, text: string): Statement<Static<S>> {
  try {
    return readStatement(purpose, schema, decodeBase64url(text))
  } catch (cause) {
    if (cause instanceof OrderError || cause instanceof PairingError) {
      throw new ApiError('wrong-statement', undefined, { cause })
    }
    throw cause
  }
}
