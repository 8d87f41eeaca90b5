import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { applyKeyrings, keyringFingerprint } from '@muster/protocol/orders/keyring.ts'
import type { KeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { MAX_AGENT_CLUSTERS, type SeenKeyring } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'

/**
 * The clients (browsers and CLIs) whose deployments and orders this agent accepts. There is one keyring for the cloud's owner and
 * one for each account with clusters here.
 */
export interface OwnerKeyrings {
  /** An account's keyring, or undefined until one of its deployments has included one. */
  of(account: string): Keyring | undefined
  /** The same for the cloud's owner. */
  ofCloudOwner(): Keyring | undefined
  /** The highest keyring version received for each account, trusted or not. The cloud's owner is always included. */
  latestVersions(): SeenKeyring[]
  /** Stores a keyring that the caller has verified, unless the stored one is at least as new. */
  advance(keyring: Keyring): void
  /**
   * Imports newer keyring versions for any account, oldest first. The cloud owner's first keyring is trusted on first
   * use, unless it is pinned.
   */
  apply(statements: readonly string[]): void
  /**
   * Replaces an account's keyring with the version that was pinned on this host. Until the coordinator has sent that
   * version, the account has a keyring without clients. A pin takes effect once, so repeating it changes nothing.
   */
  pin(pin: KeyringPin): void
  /**
   * Limits the number of keyrings of accounts that have no cluster here. The longest unused ones are deleted.
   *
   * @param owners - accounts that currently have a cluster or a volume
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

const KEYRINGS = defineEntries('keyring', StoredKeyring)
/** The fingerprint of an account's last pin that took effect. */
const PINNED_KEYRINGS = defineEntries('pinned keyring', Type.String())

/**
 * A keyring is retained after its account's last cluster is removed. This stops the coordinator from substituting its
 * own clients when the account deploys again.
 */
const MAX_UNUSED_KEYRINGS = 200

/** Loads the keyrings from the journal. @param cloudOwner - returns the account ID of the cloud's owner */
export function openOwnerKeyrings(
  journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>,
  clock: Pick<Clock, 'now'>,
  cloudOwner: string,
): OwnerKeyrings {
  const stored = KEYRINGS.all(journal)
  const receivedVersions = new Map<string, number>()
  const awaited = new Map<string, KeyringPin>()
  const save = (next: StoredKeyring) => {
    const { accountId } = next.keyring
    KEYRINGS.set(journal, accountId, next)
    stored.set(accountId, next)
  }
  const forget = (account: string) => {
    KEYRINGS.delete(journal, account)
    stored.delete(account)
    receivedVersions.delete(account)
  }
  const applyUpdates = (existing: StoredKeyring, statements: readonly string[]) => {
    const keyring = applyKeyrings(existing.keyring, statements.map(decodeBase64url))
    if (keyring !== existing.keyring) save({ ...existing, keyring })
  }
  const of = (accountId: string): Keyring | undefined =>
    awaited.has(accountId) ? { accountId, version: 0, clients: [] } : stored.get(accountId)?.keyring
  /** Stores the keyring that an awaited pin refers to, if it is among these. */
  const resolvePin = (account: string, candidates: readonly (Keyring | undefined)[]) => {
    const fingerprint = awaited.get(account)?.fingerprint
    const keyring = candidates.find((one) => one !== undefined && keyringFingerprint(one) === fingerprint)
    if (keyring === undefined) return
    save({ keyring })
    PINNED_KEYRINGS.set(journal, account, keyringFingerprint(keyring))
    awaited.delete(account)
  }
  const knownVersion = (account: string) => (awaited.get(account)?.version ?? (of(account)?.version ?? 0) + 1) - 1
  return {
    of,
    ofCloudOwner: () => of(cloudOwner),
    latestVersions() {
      const used = [...stored.values()].toSorted((left, right) => (left.unusedSince ?? 0) - (right.unusedSince ?? 0))
      const accounts = new Set([cloudOwner, ...awaited.keys(), ...used.map(({ keyring }) => keyring.accountId)])
      return [...accounts].slice(0, MAX_AGENT_CLUSTERS).map((account) => ({
        account,
        version: Math.max(knownVersion(account), receivedVersions.get(account) ?? 0),
      }))
    },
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
        resolvePin(
          account,
          versions.map(({ keyring }) => keyring),
        )
        if (of(account) === undefined && account === cloudOwner && first !== undefined) save({ keyring: first.keyring })
        if (of(account) === undefined) continue
        const existing = awaited.has(account) ? undefined : stored.get(account)
        if (existing !== undefined)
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
    pin(pin) {
      const { accountId, fingerprint } = pin
      if (awaited.get(accountId)?.fingerprint === fingerprint) return
      awaited.delete(accountId)
      if (stored.has(accountId) && PINNED_KEYRINGS.get(journal, accountId) === fingerprint) return
      awaited.set(accountId, pin)
      receivedVersions.delete(accountId)
      resolvePin(accountId, [stored.get(accountId)?.keyring])
    },
    prune(owners) {
      const now = clock.now()
      for (const { keyring, unusedSince } of [...stored.values()]) {
        const isUsed = owners.has(keyring.accountId) || keyring.accountId === cloudOwner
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

/** Returns undefined if the statement is malformed or its signature is invalid. */
function readKeyring(statement: string): Keyring | undefined {
  try {
    return readStatement('keyring', Keyring, decodeBase64url(statement)).value
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
