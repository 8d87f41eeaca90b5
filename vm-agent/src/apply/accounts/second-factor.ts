import { childOf, type TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { mentions, unlessUnreadable } from '../openings/opening.ts'
import type { Account } from './account-files.ts'

/** PAM's configuration, with a file for each service. */
export const PAM_FOLDER = '/etc/pam.d'
/** Captures the file that a line includes. @see pam.conf(5) */
const INCLUDE = /^(?:@include|auth\s+(?:include|substack))\s+([\w.-]+)/gm
/** Captures the module and the arguments of a line that every login must pass. */
const REQUIRED = /^auth\s+(?:required|requisite)\s+\S*?pam_(\w+)\.so(.*)/gm
/** The modules of the stock configurations, none of which is a second factor. */
const STOCK = ['unix', 'deny', 'permit', 'env', 'faillock', 'faildelay', 'nologin', 'sepermit']

/**
 * Whether an account is known to pass sshd's keyboard-interactive method. That takes a password if PAM asks for one, and
 * an enrollment in every other module: a file in her home that is named after it, such as `.google_authenticator`, or her
 * name in a file that its line names. A factor that only a server knows, such as Duo's, leaves no such evidence.
 */
export async function passesPam(tree: TreeReader, { name, home }: Account, hasPassword: boolean): Promise<boolean> {
  const read = async (path: string) => (await unlessUnreadable(() => readOptionalText(tree, path))) ?? ''
  let stack = await read(childOf(PAM_FOLDER, 'sshd'))
  for (const [, file = ''] of [...stack.matchAll(INCLUDE)]) stack += `\n${await read(childOf(PAM_FOLDER, file))}`
  if (!hasPassword && /^auth\s.*pam_unix\.so/m.test(stack)) return false
  for (const [, module = '', options = ''] of stack.matchAll(REQUIRED)) {
    if (STOCK.includes(module) || mentions(options, 'nullok')) continue
    const lists = await Promise.all((options.match(/(?<==)\/\S+/g) ?? []).map(read))
    if (!lists.some((text) => mentions(text, name)) && (await read(childOf(home, `.${module}`))) === '') return false
  }
  return true
}
