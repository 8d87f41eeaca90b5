import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { knowsClient, takeKeyrings } from '@muster/protocol/orders/keyring.ts'
import { readStatement } from '@muster/protocol/orders/statement.ts'
import { MAX_AGENT_CLUSTERS, type SeenKeyring } from '@muster/protocol/wire/cloud-agents.ts'
import { Keyring } from '@muster/protocol/wire/keyring.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { Journal } from '../journal/journal.ts'

/**
 * Who may give orders to this agent: for the owner of the cloud, and each account with clusters in it, their browsers and command
 * lines.
 */
export interface OwnerKeyrings {
  /** Undefined before the first deployment of the account that brings one. */
  of(account: string): Keyring | undefined
  /**
   * Highest version that the coordinator has offered of each account, believed or not. The owner of the cloud is always among them;
   * others are not before a first list was believed.
   */
  seenOf(accounts: Iterable<string>): SeenKeyring[]
  /** Whether any account lets this client give orders. */
  knows(signingKey: string): boolean
  /**
   * Takes the list that came with a deployment, if any. The first of an account is believed as the deployment is; later ones
   * only when a client that is known has signed them.
   */
  takeFrom(deployment: Pick<Deployment, 'owner' | 'keyring'> | undefined): void
  /** Takes newer versions of any account, oldest first. The first one of the cloud's owner is believed as the enrollment is. */
  take(statements: readonly string[]): void
  /**
   * Takes the list with which somebody has taken the cloud over, in place of what was known of her: the coordinator could have made
   * that up with the first cluster of hers. It is asked for later versions again.
   */
  adopt(keyring: Keyring): void
  /** Forgets the lists of accounts that have had no cluster here for long. @param owners - accounts that have one now */
  keepFor(owners: ReadonlySet<string>): void
}

/** A list on disk. */
const StoredKeyring = Type.Object({
  keyring: Keyring,
  /** Since when its account has no cluster here: epoch milliseconds. */
  unusedSince: Type.Optional(Type.Number()),
})
type StoredKeyring = Type.Static<typeof StoredKeyring>

const FACT = 'keyring '
/** Of a time in which the agent knew the list of one account only. */
const FORMER_FACT = 'keyring'

/**
 * Lists stay for some time after the last cluster: with the next one, the coordinator could otherwise name other clients. Who
 * comes back later is believed anew, as the coordinator may no longer have the versions that lead to the present one.
 */
const KEPT_MS = 30 * 86_400_000
const MAX_UNUSED = 200

/** The lists in the journal. @param cloudOwner - account that the cloud belongs to */
export function openOwnerKeyrings(
  journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>,
  clock: Pick<Clock, 'now'>,
  cloudOwner: () => string,
): OwnerKeyrings {
  const stored = readStored(journal)
  const offered = new Map<string, number>()
  const save = (next: StoredKeyring) => {
    const { accountId } = next.keyring
    journal.saveFact(FACT + accountId, next)
    stored.set(accountId, next)
  }
  const forget = (account: string) => {
    journal.removeFact(FACT + account)
    stored.delete(account)
    offered.delete(account)
  }
  const follow = (known: StoredKeyring, statements: readonly string[]) => {
    const keyring = takeKeyrings(known.keyring, statements.map(decodeBase64url))
    if (keyring !== known.keyring) save({ ...known, keyring })
  }
  return {
    of: (account) => stored.get(account)?.keyring,
    seenOf(accounts) {
      const known = [...new Set([cloudOwner(), ...accounts])].flatMap((account) => {
        const version = stored.get(account)?.keyring.version ?? (account === cloudOwner() ? 0 : undefined)
        return version === undefined ? [] : [{ account, version: Math.max(version, offered.get(account) ?? 0) }]
      })
      return known.slice(0, MAX_AGENT_CLUSTERS)
    },
    knows: (signingKey) => [...stored.values()].some(({ keyring }) => knowsClient(keyring, signingKey)),
    takeFrom({ owner, keyring: statement } = { owner: '', keyring: undefined }) {
      const first = statement === undefined ? undefined : readKeyring(statement)
      if (statement === undefined || first?.accountId !== owner) return
      const known = stored.get(owner)
      // Versions between may have led to this one; the coordinator still has them.
      if (known === undefined) save({ keyring: first })
      else follow(known, [statement])
    },
    take(statements) {
      const read = statements.flatMap((statement) => {
        const keyring = readKeyring(statement)
        return keyring === undefined ? [] : [{ statement, keyring }]
      })
      for (const [account, versions] of Map.groupBy(read, ({ keyring }) => keyring.accountId)) {
        const [first] = versions
        if (!stored.has(account) && account === cloudOwner() && first !== undefined) save({ keyring: first.keyring })
        const known = stored.get(account)
        if (known === undefined) continue
        follow(
          known,
          versions.map(({ statement }) => statement),
        )
        offered.set(account, Math.max(offered.get(account) ?? 0, ...versions.map(({ keyring }) => keyring.version)))
      }
    },
    adopt(keyring) {
      offered.delete(keyring.accountId)
      save({ keyring })
    },
    keepFor(owners) {
      const now = clock.now()
      for (const { keyring, unusedSince } of [...stored.values()]) {
        const isUsed = owners.has(keyring.accountId) || keyring.accountId === cloudOwner()
        if (isUsed && unusedSince !== undefined) save({ keyring })
        if (!isUsed && unusedSince === undefined) save({ keyring, unusedSince: now })
      }
      const unused = [...stored.values()]
        .filter(({ unusedSince }) => unusedSince !== undefined)
        .toSorted((one, other) => (other.unusedSince ?? 0) - (one.unusedSince ?? 0))
      const isOver = ({ unusedSince = 0 }: StoredKeyring, index: number) =>
        index >= MAX_UNUSED || now - unusedSince > KEPT_MS
      for (const { keyring } of unused.filter(isOver)) forget(keyring.accountId)
    },
  }
}

function readStored(journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>) {
  const former = decodeJson(Keyring, JSON.stringify(journal.factOf(FORMER_FACT) ?? null))
  if (former !== undefined) {
    journal.saveFact(FACT + former.accountId, { keyring: former })
    journal.removeFact(FORMER_FACT)
  }
  const stored = journal.factNames(FACT).flatMap((name) => {
    const one = decodeJson(StoredKeyring, JSON.stringify(journal.factOf(name) ?? null))
    return one === undefined ? [] : [[one.keyring.accountId, one] as const]
  })
  return new Map<string, StoredKeyring>(stored)
}

/** Undefined for what no client has written. */
function readKeyring(statement: string): Keyring | undefined {
  try {
    return readStatement('keyring', Keyring, decodeBase64url(statement)).value
  } catch (error) {
    if (error instanceof CodedError) return undefined
    throw error
  }
}
