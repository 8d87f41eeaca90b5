import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { applyKeyrings, knowsClient } from '@muster/protocol/orders/keyring.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { MAX_AGENT_CLUSTERS, type SeenKeyring } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'

/**
 * The clients (browsers and CLIs) whose deployments and orders this agent accepts. There is one keyring for the cloud's owner and
 * one for each account with clusters here.
 */
export interface OwnerKeyrings {
  /** An account's keyring, or undefined until one of its deployments has included one. */
  of(account: string): Keyring | undefined
  /** The highest keyring version received for each account, trusted or not. The cloud's owner is always included. */
  latestVersions(): SeenKeyring[]
  /** Whether any keyring contains this client. */
  knows(signingKey: string): boolean
  /** Stores a keyring that the caller has verified, unless the stored one is at least as new. */
  advance(keyring: Keyring): void
  /**
   * Imports newer keyring versions for any account, oldest first. The cloud owner's first keyring is trusted on first
   * use.
   */
  apply(statements: readonly string[]): void
  /**
   * Replaces an account's keyring with the one that accepted an ownership transfer, because the coordinator could have
   * forged the stored keyring on first use. Later versions are then fetched again.
   */
  adopt(keyring: Keyring): void
  /**
   * Limits the number of keyrings of accounts that have no cluster here. The longest unused ones are deleted.
   *
   * @param owners - accounts that currently have a cluster
   */
  prune(owners: ReadonlySet<string>): void
}

/** A keyring as stored in the journal. */
const StoredKeyring = Type.Object({
  keyring: Keyring,
  /** When the account's last cluster here was removed, in epoch milliseconds. */
  unusedSince: Type.Optional(Type.Number()),
})
type StoredKeyring = Type.Static<typeof StoredKeyring>

const KEY_PREFIX = 'keyring '

/**
 * A keyring is retained after its account's last cluster is removed. This stops the coordinator from substituting its
 * own clients when the account deploys again.
 */
const MAX_UNUSED_KEYRINGS = 200

/** Loads the keyrings from the journal. @param cloudOwner - returns the account ID of the cloud's owner */
export function openOwnerKeyrings(
  journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>,
  clock: Pick<Clock, 'now'>,
  cloudOwner: () => string,
): OwnerKeyrings {
  const stored = readStoredKeyrings(journal)
  const receivedVersions = new Map<string, number>()
  const save = (next: StoredKeyring) => {
    const { accountId } = next.keyring
    journal.setEntry(KEY_PREFIX + accountId, next)
    stored.set(accountId, next)
  }
  const forget = (account: string) => {
    journal.deleteEntry(KEY_PREFIX + account)
    stored.delete(account)
    receivedVersions.delete(account)
  }
  const applyUpdates = (existing: StoredKeyring, statements: readonly string[]) => {
    const keyring = applyKeyrings(existing.keyring, statements.map(decodeBase64url))
    if (keyring !== existing.keyring) save({ ...existing, keyring })
  }
  return {
    of: (account) => stored.get(account)?.keyring,
    latestVersions() {
      const used = [...stored.values()].toSorted((left, right) => (left.unusedSince ?? 0) - (right.unusedSince ?? 0))
      const accounts = new Set([cloudOwner(), ...used.map(({ keyring }) => keyring.accountId)])
      return [...accounts].slice(0, MAX_AGENT_CLUSTERS).map((account) => ({
        account,
        version: Math.max(stored.get(account)?.keyring.version ?? 0, receivedVersions.get(account) ?? 0),
      }))
    },
    knows: (signingKey) => [...stored.values()].some(({ keyring }) => knowsClient(keyring, signingKey)),
    advance(keyring) {
      const existing = stored.get(keyring.accountId)
      if (existing === undefined || keyring.version > existing.keyring.version) save({ keyring })
    },
    apply(statements) {
      const decoded = statements.flatMap((statement) => {
        const keyring = readKeyring(statement)
        return keyring === undefined ? [] : [{ statement, keyring }]
      })
      for (const [account, versions] of Map.groupBy(decoded, ({ keyring }) => keyring.accountId)) {
        const [first] = versions
        if (!stored.has(account) && account === cloudOwner() && first !== undefined) save({ keyring: first.keyring })
        const existing = stored.get(account)
        if (existing === undefined) continue
        applyUpdates(
          existing,
          versions.map(({ statement }) => statement),
        )
        receivedVersions.set(
          account,
          Math.max(receivedVersions.get(account) ?? 0, ...versions.map(({ keyring }) => keyring.version)),
        )
      }
    },
    adopt(keyring) {
      receivedVersions.delete(keyring.accountId)
      save({ keyring })
    },
    prune(owners) {
      const now = clock.now()
      for (const { keyring, unusedSince } of [...stored.values()]) {
        const isUsed = owners.has(keyring.accountId) || keyring.accountId === cloudOwner()
        if (isUsed && unusedSince !== undefined) save({ keyring })
        if (!isUsed && unusedSince === undefined) save({ keyring, unusedSince: now })
      }
      const unused = [...stored.values()]
        .filter(({ unusedSince }) => unusedSince !== undefined)
        .toSorted((left, right) => (right.unusedSince ?? 0) - (left.unusedSince ?? 0))
      for (const { keyring } of unused.slice(MAX_UNUSED_KEYRINGS)) forget(keyring.accountId)
    },
  }
}

function readStoredKeyrings(journal: Pick<Journal, 'getEntry' | 'entryKeys'>) {
  const stored = journal.entryKeys(KEY_PREFIX).flatMap((name) => {
    const item = decodeJson(StoredKeyring, JSON.stringify(journal.getEntry(name) ?? null))
    return item === undefined ? [] : [[item.keyring.accountId, item] as const]
  })
  return new Map<string, StoredKeyring>(stored)
}

/** Returns undefined if the statement is malformed or its signature is invalid. */
function readKeyring(statement: string): Keyring | undefined {
  try {
    return readStatement('keyring', Keyring, decodeBase64url(statement)).value
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
