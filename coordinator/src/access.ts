import { RIGHTS, type Right } from '@muster/protocol/wire/sharing.ts'
import { GROUP_PROOF_MS } from './store/provider-groups.ts'

/** Who asks, and when. */
export interface Asker {
  readonly accountId: string
  /** Epoch ms. */
  readonly askedAt: number
}

/** Somebody with the groups that may give her rights, as shares name them. */
export interface Person extends Asker {
  readonly groups: readonly Membership[]
}

/** A group in which somebody is. */
export interface Membership {
  readonly group: string
  /** When an identity provider has proven it; left out for groups that people make here. */
  readonly provenAt?: number
}

/** Answer to "what may this account reach"; queries take it and find nothing else. */
export interface Access {
  /** Account whose own things it reaches. */
  readonly owner: string
  /** With whom things of others have to be shared to be in reach; empty when only own ones are. */
  readonly audiences: readonly string[]
  /** Shares with one of these rights count. */
  readonly rights: readonly Right[]
}

/** What somebody wants to do with a thing; `manage` is to rename, share and delete it, which is for its owner alone. */
export type Wanted = Right | 'manage'

/**
 * Decides what an account may do with things: the only place that does. Quotas and names are not its business: they go by the
 * owner of a thing.
 */
export function decideAccess({ accountId, askedAt, groups }: Person, wanted: Wanted): Access {
  if (wanted === 'manage') return accessOf(accountId)
  const counting = groups.filter(({ provenAt = askedAt }) => askedAt - provenAt <= GROUP_PROOF_MS)
  const audiences = [accountId, ...counting.map(({ group }) => group)]
  return { owner: accountId, audiences, rights: RIGHTS.slice(RIGHTS.indexOf(wanted)) }
}

/** Access to the own things alone. */
export function accessOf(accountId: string): Access {
  return { owner: accountId, audiences: [], rights: [] }
}
