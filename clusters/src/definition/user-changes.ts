import { isSameJson } from '@muster/protocol/encoding/json.ts'
import type { Roster } from '@muster/protocol/wire/clusters/users.ts'

/** The entries of a roster that differ from the signed one. Undefined if none does. */
export function userChangesOf(signed: Roster | undefined, roster: Roster | undefined): Roster | undefined {
  const changed = <T extends { readonly name: string }>(before: readonly T[] = [], after: readonly T[] = []) => {
    const byName = new Map(before.map((one) => [one.name, one]))
    return after.filter((one) => !isSameJson(one, byName.get(one.name)))
  }
  const [users, former] = [changed(signed?.users, roster?.users), changed(signed?.former, roster?.former)]
  return users.length + former.length === 0 ? undefined : { users, former }
}
