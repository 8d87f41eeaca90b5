import type { Resource } from '../../resources/resource.ts'
import { splitEntries } from '../../sections/option-values.ts'
import { readSshPublicKey } from '../../sections/ssh-public-key.ts'
import type { Option } from '../../userdata/ini.ts'
import type { ProblemList } from '../../userdata/problem.ts'
import type { Span } from '../../userdata/text.ts'
import { isAccountName } from '../names.ts'

/** One entry of `ssh_keys`. */
export interface UserKey {
  readonly user: string
  readonly key: string
  readonly span: Span
}

/**
 * Reads `ssh_keys`: the name of an account, a colon, and one line as it stands in a file that ends with `.pub`. Without
 * that line there is no key: a parameter may be left empty.
 */
export function readUserKeys(option: Option | undefined, problems: ProblemList): readonly UserKey[] {
  return splitEntries(option, 'ssh-keys').flatMap(({ text, span }) => {
    const colon = text.indexOf(':')
    const user = text.slice(0, Math.max(colon, 0)).trim()
    const written = text.slice(colon + 1).trim()
    const key = readSshPublicKey(written)
    if (isAccountName(user) && written === '') return []
    if (!isAccountName(user)) {
      problems.add('invalid-value', span, 'This does not begin with the name of a user', 'Write NAME:KEY.')
    } else if (key === undefined) {
      const hint = 'Write what is in the file that ends with ".pub", for example ~/.ssh/id_ed25519.pub.'
      problems.add('invalid-value', span, `This is no ssh public key for "${user}"`, hint)
    }
    return key === undefined ? [] : [{ user, key, span }]
  })
}

/** The keys, for accounts that were planned before. */
export function planUserKeys(keys: readonly UserKey[]): readonly Resource[] {
  return keys.map(({ user, key, span }) => ({ kind: 'ssh-key', user, key, origin: { plugin: 'cernvm', span } }))
}
