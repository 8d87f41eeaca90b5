import { digestText } from '@muster/contexts/context/digest.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import type { Administrator, DeploymentClaims } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import type { Roster, UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { keyFingerprint } from '../definition/format-users.ts'

/* A deployment records since when each person has had access, so that the review of a removal can show it. */

const GRANT_ID_CHARS = 12

/** Identifies a user's access with one key, or with none. A new key or a new role makes it another. */
export function userGrantOf({ name, admin }: UserAccount, key: string | undefined): string {
  return digestText(`${name} ${admin} ${key === undefined ? '' : keyFingerprint(key)}`).slice(0, GRANT_ID_CHARS)
}

/** Identifies a co-administrator's access with exactly these devices. */
export function administratorGrantOf({ accountId, clients }: Administrator): string {
  return digestText(`${accountId} ${keysFingerprint(clients)}`).slice(0, GRANT_ID_CHARS)
}

/** The dates for the next deployment. @param now - epoch milliseconds */
export function nextAccessDates(
  before: DeploymentClaims['accessSince'],
  {
    roster,
    administrators,
  }: { readonly roster: Roster | undefined; readonly administrators: readonly Administrator[] },
  now: number,
): NonNullable<DeploymentClaims['accessSince']> {
  const grants = [
    ...(roster?.users ?? []).flatMap((user) => user.keys.map((key) => userGrantOf(user, key))),
    ...administrators.map(administratorGrantOf),
  ]
  return Object.fromEntries(grants.map((grant) => [grant, before?.[grant] ?? new Date(now).toISOString()]))
}
