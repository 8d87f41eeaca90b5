import { childOf, type TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import { granteeOf } from '../inventory/grants.ts'
import { unlessUnreadable } from '../openings/opening.ts'
import {
  argumentsOf,
  matchesPattern,
  meetsCondition,
  readSshdSettings,
  type SshdSetting,
  settingsFor,
  settingsUnder,
} from '../services/sshd-config.ts'
import { passwordHashOf } from './account-edits.ts'
import { type Account, findAccount, findNameOfId, readAccountFiles } from './account-files.ts'
import { entriesOf } from './account-lines.ts'
import { expiryOf } from './account-locks.ts'
import { groupsOf } from './group-members.ts'
import { hasPassword } from './password-hash.ts'
import { hasEnrolled, isOptional, type PamStack, readPamStack } from './second-factor.ts'

const SUDOERS = '/etc/sudoers'
const DEFAULT_KEY_FILES = '.ssh/authorized_keys .ssh/authorized_keys2'

/** sshd's methods, and the keywords that turn them off. */
const SWITCHES = {
  publickey: ['PubkeyAuthentication'],
  password: ['PasswordAuthentication'],
  'keyboard-interactive': ['KbdInteractiveAuthentication', 'ChallengeResponseAuthentication'],
} as const
type Method = keyof typeof SWITCHES

/** What lets an account administer the machine over ssh. */
export interface Access {
  /** Opaque names of all that it has, such as a key, a sudo rule or sshd's permission. */
  readonly parts: readonly string[]
  /** The parts of its best way in, which is by key; none if it has no way in. */
  readonly needed: readonly string[]
  /** The settings that it may not get past: a forced command, a chroot, or a second factor that it is not known to have. */
  readonly doubts: readonly SshdSetting[]
  /** Whether its only way in is through a factor of PAM that it is not known to have. */
  readonly lacksFactor: boolean
  /** The conditions on a connection, such as `Address 10.0.0.0/8`, under which it has no way in, or a doubtful one. */
  readonly blockedUnder: readonly string[]
}

/**
 * Returns the access of each local account that is root or has a sudo rule for all commands. Directory servers,
 * certificates and doas are not considered.
 * @param today - in days since 1970
 * @param names - the accounts to read instead, whatever their rules
 */
export async function readAccess(
  tree: TreeReader,
  today: number,
  names?: readonly string[],
): Promise<ReadonlyMap<string, Access>> {
  const files = await readAccountFiles(tree)
  const settings = (await readSshdSettings(tree)) ?? []
  const conditions = [...new Set(settings.flatMap(({ condition }) => condition ?? []))]
  const pam = await readPamStack(tree)
  const allRules = await readSudoRules(tree)
  const found = new Map<string, Access>()
  for (const name of names ?? entriesOf(files.passwd ?? '').map(([one = '']) => one)) {
    const account = findAccount(files, name)
    if (account === undefined) continue
    const groups = [findNameOfId(files, 'group', account.gid) ?? '', ...groupsOf(files, name)]
    const grantees = [name, ...groups.map((group) => `%${group}`)]
    const rules =
      account.uid === 0 ? ['NOPASSWD'] : allRules.filter((one) => grantees.includes(granteeOf(SUDOERS, one) ?? ''))
    if (rules.length === 0 && names === undefined) continue
    const isUnlocked = Number(expiryOf(files, name) || Infinity) > today && !/\/(?:nologin|false)$/.test(account.shell)
    const password = hasPassword(passwordHashOf(files, name)) ? ['password'] : []
    const met = conditions.filter((one) => meetsCondition(one, name, groups))
    const keys = await readKeys(tree, account, settingsUnder(settings, met))
    const isEnrolled = await hasEnrolled(tree, pam, account)
    const accessUnder = (...others: string[]) => {
      const own = settingsUnder(settings, [...met, ...others])
      const sshd = (method: Method) => (permits(own, account, groups, method) ? [`sshd ${method}`] : [])
      return accessOf({ isUnlocked, rules, keys, password, pam, isEnrolled, sshd }, own)
    }
    const blockedUnder = conditions
      .filter((one) => meetsCondition(one, name, groups) === undefined)
      .filter((one) => {
        const { needed, doubts, lacksFactor } = accessUnder(one)
        return needed.length === 0 || doubts.length > 0 || lacksFactor
      })
    found.set(name, { ...accessUnder(), blockedUnder })
  }
  return found
}

interface Credentials {
  readonly isUnlocked: boolean
  readonly rules: readonly string[]
  readonly keys: readonly string[]
  readonly password: readonly string[]
  readonly pam: PamStack
  readonly isEnrolled: boolean
  readonly sshd: (method: Method) => readonly string[]
}

function accessOf(credentials: Credentials, settings: readonly SshdSetting[]) {
  const { isUnlocked, rules, keys, password, pam, isEnrolled, sshd } = credentials
  const needsPassword = !rules.some((rule) => rule.includes('NOPASSWD'))
  const common = [isUnlocked ? ['account'] : [], rules, ...(needsPassword ? [password] : [])]
  const forPam = pam.needsPassword ? [password] : []
  const byFactor = [...common, ...forPam, pam.factors.map(({ module }) => module), sshd('keyboard-interactive')]
  // The password method cannot ask for a code.
  const byPassword = [...common, password, pam.factors.every(isOptional) ? sshd('password') : []]
  const ways = [[...common, keys, sshd('publickey')], byPassword, byFactor]
  const best = ways.find((way) => way.every((parts) => parts.length > 0))
  const has: Record<string, boolean> = {
    publickey: keys.length > 0,
    password: password.length > 0,
    'keyboard-interactive': isEnrolled && forPam.every((parts) => parts.length > 0),
  }
  const methods = settingsFor(settings, 'AuthenticationMethods')
    .slice(0, 1)
    .filter(({ value }) => value.includes(','))
  const lists = argumentsOf(methods, 'AuthenticationMethods')
  const passes = lists.some((list) => list.split(',').every((method) => has[method.replace(/:.*/, '')]))
  const factors = passes || (best === byFactor && isEnrolled) ? ['second factor'] : []
  const confinements = ['ForceCommand', 'ChrootDirectory'].flatMap((keyword) => settingsFor(settings, keyword)[0] ?? [])
  const lacksFactor = best === byFactor && !isEnrolled
  return {
    parts: [...ways.flat(2), ...factors],
    // A factor that she may not have is not worth keeping. Her password is, for when that factor is lifted.
    needed: lacksFactor ? [...common, password].flat() : [...(best?.flat() ?? []), ...(best ? factors : [])],
    doubts: [...(passes ? [] : methods), ...confinements.filter(({ value }) => value !== 'none')],
    lacksFactor,
  }
}

function permits(
  settings: readonly SshdSetting[],
  { name, uid }: Account,
  groups: readonly string[],
  method: Method,
): boolean {
  const first = (keyword: string) => argumentsOf(settings, keyword)[0]?.toLowerCase()
  const isListed = (keyword: string, names: readonly string[]) =>
    argumentsOf(settings, keyword).some((pattern) =>
      names.some((one) => matchesPattern(one, pattern.replace(/@.*/, ''))),
    )
  const passes = (list: string, names: readonly string[]) =>
    !isListed(`Deny${list}`, names) && (first(`Allow${list}`) === undefined || isListed(`Allow${list}`, names))
  const rootLogin = uid === 0 ? (first('PermitRootLogin') ?? 'prohibit-password') : 'yes'
  const methods = settingsFor(settings, 'AuthenticationMethods')[0]?.value ?? 'any'
  return (
    first('RefuseConnection') !== 'yes' &&
    passes('Users', [name]) &&
    passes('Groups', groups) &&
    (rootLogin === 'yes' || (method === 'publickey' && rootLogin.endsWith('-password'))) &&
    (methods === 'any' || methods.includes(method)) &&
    SWITCHES[method].map(first).find(Boolean) !== 'no'
  )
}

/** A key with a forced command gives no shell. That is how cloud-init disables root's keys. */
async function readKeys(tree: TreeReader, { name, home }: Account, settings: readonly SshdSetting[]) {
  const patterns = (settingsFor(settings, 'AuthorizedKeysFile')[0]?.value ?? DEFAULT_KEY_FILES).split(/\s+/)
  const paths = patterns.map((one) => one.replaceAll('%h', home).replaceAll('%u', name))
  const lines = await readLines(
    tree,
    paths.map((path) => (path.startsWith('/') ? path : childOf(home, path))),
  )
  return lines.filter((line) => /^[^#]*\bAAAA/.test(line) && !line.includes('command="'))
}

/** sudo ignores files with a dot in their name. */
async function readSudoRules(tree: TreeReader): Promise<readonly string[]> {
  const folder = await resolveInRoot(tree, `${SUDOERS}.d`)
  const names = (await tree.names(folder)).filter((name) => !/\.|~$/.test(name))
  const lines = await readLines(tree, [SUDOERS, ...names.map((name) => childOf(folder, name))])
  return lines.filter((line) => /[\s:)=]ALL$/.test(line.trimEnd()))
}

async function readLines(tree: TreeReader, paths: readonly string[]): Promise<readonly string[]> {
  const texts = await Promise.all(paths.map((path) => unlessUnreadable(() => readOptionalText(tree, path))))
  return texts.flatMap((text) => text?.split('\n') ?? [])
}
