import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { applyKeyrings, fetchKeyrings, keyringFingerprint, knowsClient } from '@muster/protocol/orders/keyring.ts'
import { decodeToken } from '@muster/protocol/orders/signed-definition.ts'
import { claimedSigner, readCheckedStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { type Client, Keyring } from '@muster/protocol/wire/accounts/keyring.ts'

/** The versions of a keyring that the coordinator still has, oldest first. They are not verified. */
export type KeyringHistory = readonly Statement<Keyring>[]

/** Fetches the history. */
export async function fetchHistory(api: ApiClient, options: CallOptions): Promise<KeyringHistory> {
  const { statements } = await fetchKeyrings(api, { after: 0 }, options)
  return statements
    .map(decodeToken)
    .map((bytes) => ({ by: claimedSigner(bytes), value: readCheckedStatement('keyring', Keyring, bytes) }))
}

/**
 * Finds the signing keys of the clients that some devices have linked, directly or through each other. A client that the
 * history does not explain counts too.
 *
 * @param self - the client that reviews them. It is trusted, and so are those that it has linked
 */
export function findLinkedBy(
  history: KeyringHistory,
  current: Keyring,
  devices: ReadonlySet<string>,
  self: string,
): ReadonlySet<string> {
  const suspects = new Set(devices)
  const explained = new Set([self])
  let before: Keyring | undefined
  for (const { by, value } of history) {
    for (const { signing } of value.clients.filter(
      (one) => one.signing !== self && !knowsClient(before, one.signing),
    )) {
      // The history may have been cut off, so the signer of its first version need not have linked all of its clients.
      const isExplained = before === undefined ? signing === by : knowsClient(before, by) || signing === by
      if (suspects.has(by)) suspects.add(signing)
      else if (isExplained) explained.add(signing)
    }
    before = value
  }
  const linked = current.clients.filter(({ signing }) => suspects.has(signing) || !explained.has(signing))
  return new Set(linked.map(({ signing }) => signing).filter((signing) => !devices.has(signing)))
}

/**
 * Gives a client the sealing key that it was linked with. A thief may have put his own into its entry, to receive the
 * new secrets.
 */
export function restoreEntry(history: KeyringHistory, client: Client): Client {
  const versions = history.flatMap(({ value }) => value.clients.filter(({ signing }) => signing === client.signing))
  return { ...client, sealing: versions[0]?.sealing ?? client.sealing }
}

/** Every entry that a client has had. A stolen device may have deleted its ssh keys from the latest one. */
export function entriesOf(history: KeyringHistory, client: Client): readonly Client[] {
  const versions = history.flatMap(({ value }) => value.clients.filter(({ signing }) => signing === client.signing))
  return [...new Map([...versions, client].map((entry) => [entry.sshKeys, entry])).values()]
}

/** The keyring that a client has replaced by a reset, if it has. */
export function findKeyringBeforeReset(history: KeyringHistory, signingKey: string): Keyring | undefined {
  const reset = history.findLastIndex(
    ({ by }, index) => by === signingKey && !knowsClient(history[index - 1]?.value, by),
  )
  return history[reset - 1]?.value
}

/** Verifies the stored versions from one that is pinned. @returns the newest that it leads to, if one is pinned */
export async function followPins(
  api: ApiClient,
  fingerprints: readonly string[],
  options: CallOptions,
): Promise<Keyring | undefined> {
  const statements = (await fetchKeyrings(api, { after: 0 }, options)).statements.map(decodeToken)
  const pinned = statements
    .map((bytes) => readCheckedStatement('keyring', Keyring, bytes))
    .find((keyring) => fingerprints.includes(keyringFingerprint(keyring)))
  return pinned && applyKeyrings(pinned, statements)
}
