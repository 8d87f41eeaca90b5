import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import { readStatement, type Statement } from '@muster/protocol/orders/statement.ts'
import { CloudAccess } from '@muster/protocol/wire/cloud-access.ts'
import { MAX_CLOUD_USERS } from '@muster/protocol/wire/cloud-agents.ts'
import type { Guest } from '@muster/protocol/wire/machine-access.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { AllowedAccount } from '../agent/user-settings.ts'
import type { Journal } from '../journal/journal.ts'
import { NO_LIMIT } from '../places/limits.ts'
import type { OwnerKeyrings } from './owner-keyrings.ts'

/** The heir of a cloud, and the list that names her. */
export interface CloudOffer {
  readonly heir: Guest
  readonly version: number
}

/** Whom the owner of the cloud lets use it from pages and command line, on lists that one of the owner's clients has signed. */
export interface SignedUsers {
  /** Nobody as soon as the client that has signed them is removed. */
  all(): readonly AllowedAccount[]
  /** Of the list that this agent follows; 0 before the first. */
  version(): number
  /** To whom that list offers the cloud. */
  offer(): CloudOffer | undefined
  /** Highest version that the coordinator has offered, believed or not. */
  seen(): number
  /**
   * Takes a newer list.
   *
   * @param statement - undefined when there is no news: a list that was not believed is looked at again, since its signer may be
   *   known by now
   * @returns false for one that this version cannot read: it is not asked for again at once
   */
  take(statement: string | undefined): boolean
}

/** What the lists depend on. */
export interface SignedUsersDeps {
  readonly journal: Pick<Journal, 'factOf' | 'saveFact'>
  readonly keyrings: Pick<OwnerKeyrings, 'of'>
  readonly cloudId: string
  /** Account that the cloud belongs to. */
  owner(): string
  readonly log: Log
}

interface SignedList extends Statement<CloudAccess> {
  readonly users: readonly AllowedAccount[]
}

const FACT = 'cloud access'
const NOBODY: readonly AllowedAccount[] = []

/** The list in the journal. */
export function openSignedUsers({ journal, keyrings, cloudId, owner, log }: SignedUsersDeps): SignedUsers {
  const stored = journal.factOf(FACT)
  let followed = typeof stored === 'string' ? readList(stored) : undefined
  /** The newest that was not believed. */
  let waiting: { readonly list: SignedList; readonly statement: string } | undefined
  const isBelieved = ({ by, value }: SignedList) =>
    value.accountId === owner() && value.cloudId === cloudId && knowsClient(keyrings.of(owner()), by)
  const version = () => followed?.value.version ?? 0

  return {
    all: () => (followed !== undefined && isBelieved(followed) ? followed.users : NOBODY),
    version,
    offer() {
      const { heir, version: offered } = followed !== undefined && isBelieved(followed) ? followed.value : {}
      return heir && offered !== undefined ? { heir, version: offered } : undefined
    },
    seen: () => Math.max(version(), waiting?.list.value.version ?? 0),
    take(statement) {
      const list = statement === undefined ? undefined : readList(statement)
      if (statement !== undefined && list === undefined) return false
      const offered = statement === undefined || list === undefined ? waiting : { list, statement }
      if (offered === undefined || offered.list.value.version <= version()) return true
      const { version: number } = offered.list.value
      if (!isBelieved(offered.list)) {
        if (offered !== waiting)
          log.warn({ version: number }, 'no known client of the owner has signed this list of users')
        waiting = offered
        return true
      }
      journal.saveFact(FACT, offered.statement)
      followed = offered.list
      waiting = undefined
      log.info({ version: number, users: followed.users.length }, 'following a list of users that the owner has signed')
      return true
    },
  }
}

/** Everybody who may use the cloud beside its owner, as it is now. What the file says of somebody holds, whatever was signed. */
export function withSigned(
  inFile: readonly AllowedAccount[],
  signed: Pick<SignedUsers, 'all'> | undefined,
): () => readonly AllowedAccount[] {
  const named = new Set(inFile.map(({ account }) => account))
  // Each machine asks whose it is, so both are put together once for each list.
  let last = { signed: NOBODY, all: inFile }
  return () => {
    const latest = signed?.all() ?? NOBODY
    if (latest !== last.signed) {
      const others = latest.filter(({ account, id }) => !named.has(account) && (id === undefined || !named.has(id)))
      last = { signed: latest, all: [...inFile, ...others].slice(0, MAX_CLOUD_USERS) }
    }
    return last.all
  }
}

function toAllowed({ account, id, allowance }: CloudAccess['users'][number]): AllowedAccount {
  return { account, id, allowance: { ...NO_LIMIT, ...allowance }, isSigned: true }
}

/** Undefined for what no client has signed. */
function readList(statement: string): SignedList | undefined {
  try {
    const list = readStatement('cloud-access', CloudAccess, decodeBase64url(statement))
    return { ...list, users: list.value.users.map(toAllowed) }
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
