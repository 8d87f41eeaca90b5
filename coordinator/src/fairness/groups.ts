import { hostOf, networkOf } from '../address.ts'

/** The fairness groups of a request: see `groupsOf`. */
export type SenderGroups = readonly [string, string, string]

/**
 * Returns the groups among which slots and queues are shared evenly, widest first: known or new clients, then the
 * network, then the host. Anonymous clients therefore never take more than their share from known ones, and one host
 * cannot starve its neighbors.
 *
 * @param isKnown - whether the client is authenticated: signed in, paired, or a claimed machine
 * @param isNear - whether a client in the same network has authenticated before
 */
export function groupsOf(address: string, isKnown: boolean, isNear = false): SenderGroups {
  const standing = isNear ? 'near' : 'new'
  return [isKnown ? 'known' : standing, networkOf(address), hostOf(address)]
}
