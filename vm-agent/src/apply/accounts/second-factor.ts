import { childOf, type TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { mentions, unlessUnreadable } from '../openings/opening.ts'
import type { Account } from './account-files.ts'

const PAM_FOLDER = '/etc/pam.d'
/** The files in which PAM authenticates sshd's logins, on Debian and on Enterprise Linux. */
export const PAM_FILES = ['sshd', 'common-auth', 'password-auth'].map((name) => childOf(PAM_FOLDER, name))
/** Captures the file that a line includes. @see pam.conf(5) */
const INCLUDE = /^(?:@include|auth\s+(?:include|substack))\s+([\w.-]+)/gm
/** Captures the module and the arguments of a line that every login must pass. */
const REQUIRED = /^auth\s+(?:required|requisite|\[[^\]\n]*default=(?:bad|die)[^\]\n]*\])\s+\S*?pam_(\w+)\.so(.*)/gm
/** Linux-PAM's own modules of the type `auth`, none of which is a second factor. */
const OWN_MODULES = [
  ...['access', 'canonicalize_user', 'debug', 'deny', 'echo', 'env', 'exec', 'faildelay', 'faillock', 'filter', 'ftp'],
  ...['group', 'issue', 'listfile', 'localuser', 'nologin', 'permit', 'rhosts', 'rootok', 'securetty', 'sepermit'],
  ...['shells', 'succeed_if', 'tally2', 'timestamp', 'unix', 'userdb', 'usertype', 'warn', 'wheel'],
]

/** A module that every login must pass, and that is not part of Linux-PAM. */
interface Factor {
  /** Without `pam_`, such as `oath`. */
  readonly module: string
  readonly options: string
}

/** What PAM requires of sshd's logins, other than those by key. */
export interface PamStack {
  readonly needsPassword: boolean
  readonly factors: readonly Factor[]
}

/** Returns the second factors in PAM's configuration. */
export function listFactors(text: string): readonly Factor[] {
  const required = Array.from(text.matchAll(REQUIRED), ([, module = '', options = '']) => ({ module, options }))
  return required.filter(({ module }) => !OWN_MODULES.includes(module))
}

/** Reads sshd's file, and those that it includes. */
export async function readPamStack(tree: TreeReader): Promise<PamStack> {
  let text = await read(tree, childOf(PAM_FOLDER, 'sshd'))
  for (const [, file = ''] of [...text.matchAll(INCLUDE)]) text += `\n${await read(tree, childOf(PAM_FOLDER, file))}`
  return { needsPassword: /^auth\s.*pam_unix\.so/m.test(text), factors: listFactors(text) }
}

/** Whether a factor lets in those who have not enrolled. */
export function isOptional({ options }: Factor): boolean {
  return mentions(options, 'nullok')
}

/**
 * Whether an account is known to have every factor: her home has a file that is named after its module, such as
 * `.google_authenticator`, or her name is in a file that its line names. A factor that only a server knows, such as
 * Duo's, leaves no such evidence.
 */
export async function hasEnrolled(tree: TreeReader, { factors }: PamStack, { name, home }: Account): Promise<boolean> {
  for (const { module, options } of factors.filter((one) => !isOptional(one))) {
    const lists = await Promise.all((options.match(/(?<==)\/\S+/g) ?? []).map((path) => read(tree, path)))
    if (!lists.some((text) => mentions(text, name)) && (await read(tree, childOf(home, `.${module}`))) === '')
      return false
  }
  return true
}

async function read(tree: TreeReader, path: string): Promise<string> {
  return (await unlessUnreadable(() => readOptionalText(tree, path))) ?? ''
}
