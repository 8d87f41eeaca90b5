import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { CloudAccess } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { MAX_CLOUD_USERS } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { Type } from 'typebox'
import type { AllowedAccount } from '../config/user-settings.ts'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { NO_LIMIT } from '../lifecycle/limits.ts'
import type { OwnerKeyrings } from './owner-keyrings.ts'

/**
 * The users that the cloud's owner has granted access from the web UI or the CLI. The list must be signed by one of the
 * owner's clients.
 */
export interface SignedUsers {
  /** The users on the access list. Empty once the client that signed the list has been removed. */
  all(): readonly AllowedAccount[]
  /** Whether the stored list no longer counts, because its signer was removed or the cloud has a new owner. */
  isVoid(): boolean
  /** Version of the list in effect, or 0 if there is none. */
  version(): number
  /** The highest version received from the coordinator, trusted or not. */
  latestVersion(): number
  /**
   * Applies a newer list.
   *
   * @param statement - if undefined, the last untrusted list is checked again, because its signer may be known by now
   * @returns false if the list cannot be decoded, so that the caller delays its next request
   */
  apply(statement: string | undefined): boolean
}

/** Dependencies of `openSignedUsers`. */
export interface SignedUsersDeps {
  readonly journal: Pick<Journal, 'getEntry' | 'setEntry'>
  readonly keyrings: Pick<OwnerKeyrings, 'of'>
  readonly cloudId: string
  /** Account ID of the cloud's owner. */
  readonly owner: string
  readonly log: Log
}

interface SignedList extends Statement<CloudAccess> {
  readonly users: readonly AllowedAccount[]
}

const ACCESS_LIST = defineEntry('cloud access', Type.String())
const NO_USERS: readonly AllowedAccount[] = []

/** Loads the signed access list from the journal. */
export function openSignedUsers({ journal, keyrings, cloudId, owner, log }: SignedUsersDeps): SignedUsers {
  const stored = ACCESS_LIST.get(journal)
  let activeList = stored === undefined ? undefined : readList(stored)
  /** The newest list that is not trusted yet. */
  let untrustedList: { readonly list: SignedList; readonly statement: string } | undefined
  const isTrusted = ({ by, value }: SignedList) =>
    value.accountId === owner && value.cloudId === cloudId && knowsClient(keyrings.of(owner), by)
  const version = () => activeList?.value.version ?? 0

  return {
    all: () => (activeList !== undefined && isTrusted(activeList) ? activeList.users : NO_USERS),
    isVoid: () => activeList !== undefined && !isTrusted(activeList),
    version,
    latestVersion: () => Math.max(version(), untrustedList?.list.value.version ?? 0),
    apply(statement) {
      const list = statement === undefined ? undefined : readList(statement)
      if (statement !== undefined && list === undefined) return false
      const received = statement === undefined || list === undefined ? untrustedList : { list, statement }
      if (received === undefined || received.list.value.version <= version()) return true
      const { version: number } = received.list.value
      if (!isTrusted(received.list)) {
        if (received !== untrustedList)
          log.warn(
            { version: number },
            "ignoring an access list that is not signed by one of the owner's known clients",
          )
        untrustedList = received
        return true
      }
      ACCESS_LIST.set(journal, received.statement)
      activeList = received.list
      untrustedList = undefined
      log.info({ version: number, users: activeList.users.length }, 'applied an access list signed by the owner')
      return true
    },
  }
}

/** Merges the users from the configuration file with those on the signed list. The file takes precedence. */
export function mergeSignedUsers(
  configuredUsers: readonly AllowedAccount[],
  signed: Pick<SignedUsers, 'all'> | undefined,
): () => readonly AllowedAccount[] {
  const configuredNames = new Set(configuredUsers.map(({ account }) => account))
  // Cache the merged list, because it is consulted for every machine.
  let cache = { signed: NO_USERS, all: configuredUsers }
  return () => {
    const latest = signed?.all() ?? NO_USERS
    if (latest !== cache.signed) {
      const signedOnly = latest.filter(
        ({ account, id }) => !configuredNames.has(account) && (id === undefined || !configuredNames.has(id)),
      )
      cache = { signed: latest, all: [...configuredUsers, ...signedOnly].slice(0, MAX_CLOUD_USERS) }
    }
    return cache.all
  }
}

function toAllowedAccount({ account, id, allowance }: CloudAccess['users'][number]): AllowedAccount {
  return { account, id, allowance: { ...NO_LIMIT, ...allowance }, isSigned: true }
}

/** Returns undefined if the statement is malformed or its signature is invalid. */
function readList(statement: string): SignedList | undefined {
  try {
    const list = readStatement('cloud-access', CloudAccess, decodeBase64url(statement))
    return { ...list, users: list.value.users.map(toAllowedAccount) }
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
