import type { Resource } from '../../resources/resource.ts'
import { splitEntries } from '../../sections/option-values.ts'
import { readSshPublicKey } from '../../sections/ssh-public-key.ts'
import type { ProblemList } from '../../userdata/diagnostics/problem.ts'
import type { Option } from '../../userdata/ini/ini.ts'
import type { Span } from '../../userdata/text.ts'
import { isAccountName } from '../names.ts'

/** One entry of `ssh_keys`. */
export interface UserKey {
  readonly user: string
  readonly key: string
  readonly span: Span
}

/**
 * Reads `ssh_keys`: an account name, a colon, and the line from a `.pub` file. An empty key is skipped, so that a
 * parameter can be left blank.
 */
export function readUserKeys(option: Option | undefined, problems: ProblemList): readonly UserKey[] {
  return splitEntries(option, 'ssh-keys').flatMap(({ text, span }) => {
    const colon = text.indexOf(':')
    const user = text.slice(0, Math.max(colon, 0)).trim()
    const written = text.slice(colon + 1).trim()
    const key = readSshPublicKey(written)
    if (isAccountName(user) && written === '') return []
    if (!isAccountName(user)) {
      problems.add('invalid-value', span, 'The entry must start with a username', 'Write NAME:KEY.')
    } else if (key === undefined) {
      const hint = 'Use the content of a ".pub" file, for example ~/.ssh/id_ed25519.pub.'
      problems.add('invalid-value', span, `The key for "${user}" is not a valid SSH public key`, hint)
    }
    return key === undefined ? [] : [{ user, key, span }]
  })
}

/** Plans the SSH keys. Their accounts must be planned first. */
export function planUserKeys(keys: readonly UserKey[]): readonly Resource[] {
  return keys.map(({ user, key, span }) => ({ kind: 'ssh-key', user, key, origin: { plugin: 'cernvm', span } }))
}
