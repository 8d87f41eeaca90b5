import type { Plan } from '@muster/contexts/plan/plan.ts'
import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { readPamStack } from '../accounts/second-factor.ts'
import type { TreeReader } from '../filesystem/entry.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { readPresent } from '../handlers/file.ts'
import { bytesOf, textOf } from '../inventory/stored-content.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import {
  argumentsOf,
  parseSshdSettings,
  readSshdSettings,
  SSHD_CONFIG,
  type SshdSetting,
  settingsFor,
} from './sshd-config.ts'

/** Its name makes sshd read it before any other drop-in. */
export const KEPT_DROP_IN = '/etc/ssh/sshd_config.d/00-00-muster-kept.conf'
const START = '# Hardening that Muster has kept from earlier contexts. You can edit or delete it.\n'
const END = '# End of the kept hardening.\n'
const BLOCK = new RegExp(`${START}[^]*?${END}`, 'g')
const OVERRIDDEN = '# Overridden by the current context: '
const MAX_BYTES = 1024 * 1024
const MAX_SHOWN_CHARS = 600

/** The values of switches, from the one that permits least. */
const LEVELS = [
  /^no$/,
  /^forced-commands-only$/,
  /-password$|^local$|^remote$|^clientspecified$|^point-to-point$|^ethernet$/,
  /./,
]
const level = (value: string) => LEVELS.findIndex((one) => one.test(value.toLowerCase()))
/** Zero means no limit. */
const amount = (value: string) =>
  Number.parseInt(value, 10) * (/h$/i.test(value) ? 3600 : /m$/i.test(value) ? 60 : 1) || Infinity
const isLegacy = (value: string) => !value.startsWith('-') && /^[+^]|cbc|md5|(?:group\d+|exchange)-sha1/.test(value)
/** The weakest of the alternatives counts. */
const methodsLevel = (value: string) =>
  Math.max(...value.split(/\s+/).map((list) => (list.includes(',') ? -1 : list === 'publickey' ? 0 : 1)))
/** The methods that are often off, and their keywords. */
const METHODS = [
  ['keyboard-interactive', 'KbdInteractiveAuthentication'],
  ['password', 'PasswordAuthentication'],
] as const
/** The lines that send logins through PAM, and so belong to a second factor there. */
const THROUGH_PAM =
  /^(?:(?:KbdInteractive|ChallengeResponse)Authentication yes|PubkeyAuthentication no|AuthenticationMethods .*keyboard-interactive.*)$/i

/** The keywords that restrict sshd: their default, and how much a value permits. @see sshd_config(5) */
const RESTRICTIONS: readonly (readonly [keywords: RegExp, initial: string, permits: (value: string) => number])[] = [
  [
    /^(?:(?:Password|KbdInteractive|ChallengeResponse)Authentication|Allow\w+Forwarding|Permit(?:UserRC|TTY))$/i,
    'yes',
    level,
  ],
  [/^PubkeyAuthentication$/i, 'yes', level],
  [/^(?:(?:Hostbased|GSSAPI|Kerberos)Authentication|X11Forwarding|GatewayPorts)$/i, 'no', level],
  [/^Permit(?:EmptyPasswords|Tunnel|UserEnvironment)$/i, 'no', level],
  [/^PermitRootLogin$/i, 'prohibit-password', level],
  [/^(?:StrictModes|IgnoreRhosts)$/i, 'yes', (value) => -level(value)],
  [/^(?:DisableForwarding|IgnoreUserKnownHosts|RefuseConnection)$/i, 'no', (value) => -level(value)],
  [/^MaxAuthTries$/i, '6', amount],
  [/^MaxSessions$/i, '10', amount],
  [/^LoginGraceTime$/i, '120', amount],
  [/^ClientAliveInterval$/i, '0', amount],
  [/^AuthenticationMethods$/i, 'any', methodsLevel],
  [/^(?:ForceCommand|ChrootDirectory)$/i, 'none', (value) => (value === 'none' ? 1 : 0)],
  [/^Permit(?:Open|Listen)$/i, 'any', (value) => (value === 'any' ? 2 : value === 'none' ? 0 : 1)],
  [/^(?:Ciphers|MACs|KexAlgorithms)$/i, '', (value) => (isLegacy(value) ? 2 : value === '' ? 1 : 0)],
  // These lines add up. So a second list of those who are allowed is an opening.
  [/^Allow(?:Users|Groups)$/i, '', (value) => (value === '' ? 1 : 0)],
  [/^Deny(?:Users|Groups)$/i, '', (value) => -new Set(value.match(/\S+/g)).size],
]

/** What an apply must not weaken. */
export interface Hardening {
  /** The settings that stay where they are stricter than the rest of the configuration. */
  readonly candidates: readonly SshdSetting[]
  /** Those that the current context overrides. They are candidates again when it leaves. */
  readonly overridden: readonly SshdSetting[]
  /** Whether PAM has a second factor, which stays together with the settings that lead to it. */
  readonly hasFactor: boolean
}

/** A line of the kept hardening. */
export interface KeptLine {
  readonly text: string
  /** The criteria of its `Match` block. */
  readonly condition: string | undefined
}

/** Reads the settings that earlier contexts have left, and those in force if the current one is leaving. */
export async function readHardening(tree: TreeReader, isLeaving: boolean): Promise<Hardening> {
  const texts = [await readOptionalText(tree, KEPT_DROP_IN), await readOptionalText(tree, SSHD_CONFIG)]
  const block = texts.join('\n').match(BLOCK)?.join('') ?? ''
  const overridden = parseSshdSettings('', block.replace(/^(?!Match )\w.*/gm, '').replaceAll(OVERRIDDEN, ''))
  const hasFactor = (await readPamStack(tree)).factors.length > 0
  if (!isLeaving) return { candidates: parseSshdSettings('', block), overridden, hasFactor }
  return { candidates: [...overridden, ...((await readSshdSettings(tree)) ?? [])], overridden: [], hasFactor }
}

/** Returns the hardening with less and less of what decides who can log in, for when nobody else could. */
export function relaxStepwise({ candidates, overridden }: Hardening): readonly Hardening[] {
  const isFactor = ({ keyword, value }: SshdSetting) => /^AuthenticationMethods$/i.test(keyword) && value.includes(',')
  const isConfinement = ({ keyword }: SshdSetting) => /^(?:ForceCommand|ChrootDirectory)$/i.test(keyword)
  const isLoginRule = ({ keyword }: SshdSetting) => /Authentication|Users$|Groups$|RootLogin|Refuse/i.test(keyword)
  const isConditionalRule = (one: SshdSetting) => isLoginRule(one) && one.condition !== undefined
  const steps = [isFactor, isConditionalRule, isConfinement, isLoginRule]
  return steps.map((_, last) => ({
    candidates: candidates.filter((one) => !steps.slice(0, last + 1).some((isLifted) => isLifted(one))),
    overridden,
    hasFactor: false,
  }))
}

/** Reads sshd's settings without the kept ones. */
export async function readOtherSettings(tree: TreeReader): Promise<readonly SshdSetting[]> {
  return (await readSshdSettings(tree, BLOCK)) ?? []
}

/**
 * Returns the lines that keep sshd as strict as it was, except where the new context has a setting of its own.
 * @param reverted - from `readOtherSettings`, without what leaves and before the new context has changed anything
 * @param present - the same afterward
 */
export function chooseHardening(
  hardening: Hardening,
  reverted: readonly SshdSetting[],
  present: readonly SshdSetting[],
  { resources }: Plan,
): readonly KeptLine[] {
  const isNew = ({ path, keyword, value, condition }: SshdSetting) =>
    !settingsFor(reverted, keyword, condition).some((one) => one.path === path && one.value === value)
  const users = resources.flatMap((one) => (one.kind === 'ssh-key' || one.kind === 'password' ? one.user : []))
  const all = [...hardening.candidates, ...hardening.overridden]
  return all.flatMap((setting) => {
    const { keyword, condition } = setting
    const value = effectiveValue(all, keyword, condition) ?? ''
    const isFirst = settingsFor(all, keyword, condition)[0] === setting
    if (!isFirst || !mustStay({ ...setting, value }, all, present, hardening.hasFactor)) return []
    // sshd refuses to start if a required method is off.
    const methods = METHODS.flatMap(([name, its]) =>
      /^AuthenticationMethods$/i.test(keyword) && value.includes(name) ? its : [],
    )
    const others = [
      ...settingsFor(present, keyword, condition),
      ...settingsFor(present, keyword),
      ...methods.flatMap((method) => settingsFor(present, method)).filter((one) => one.value === 'no'),
    ]
    if (hardening.overridden.includes(setting) || others.some(isNew))
      return { condition, text: `${OVERRIDDEN}${keyword} ${value}` }
    // The new context's accounts are meant to log in. Each has a group of its own name.
    const names = /^Allow(?:Users|Groups)$/i.test(keyword) ? new Set([...value.split(' '), ...users]) : [value]
    return [[keyword, ...names].join(' '), ...methods.map((method) => `${method} yes`)].map((text) => ({
      condition,
      text,
    }))
  })
}

/**
 * Whether a setting is a restriction that the machine would lose. In a `Match` block, so is an exemption from one, unless it
 * permits more than the machine does by itself: the restriction may shut out the owner without it.
 * @param all - the settings that were in force
 * @param present - the machine's own, and the new context's
 */
function mustStay(
  { keyword, value, condition }: SshdSetting,
  all: readonly SshdSetting[],
  present: readonly SshdSetting[],
  hasFactor: boolean,
): boolean {
  const [, initial = '', permits] = RESTRICTIONS.find(([keywords]) => keywords.test(keyword)) ?? []
  if (permits === undefined) return false
  const own = effectiveValue(present, keyword, condition)
  if (own === value) return false
  if (hasFactor && THROUGH_PAM.test(`${keyword} ${value}`)) return true
  // Otherwise the next context's keys would not work.
  if (/^PubkeyAuthentication$/i.test(keyword) && condition === undefined) return false
  const compare = (other: string) => permits(value.replaceAll('"', '')) - permits(other.replaceAll('"', ''))
  const general = effectiveValue(present, keyword) ?? initial
  if (compare(own ?? general) < 0) return true
  const valuesIn = (settings: readonly SshdSetting[]) =>
    settings.flatMap((one) => (one.keyword.toLowerCase() === keyword.toLowerCase() ? one.value : []))
  const isOpening = [general, ...valuesIn(present)].some((other) => compare(other) > 0)
  return condition !== undefined && !isOpening && valuesIn([...all, ...present]).some((other) => compare(other) !== 0)
}

function effectiveValue(settings: readonly SshdSetting[], keyword: string, condition?: string): string | undefined {
  const names = argumentsOf(settings, keyword, condition)
  if (names.length > 0 && /^(?:Allow|Deny)(?:Users|Groups)$/i.test(keyword)) return [...new Set(names)].join(' ')
  return settingsFor(settings, keyword, condition)[0]?.value
}

/** Returns the patterns of the groups whose members these lines shut out, confine, or ask for more than others. */
export function listConfinedGroups(lines: readonly KeptLine[]): readonly string[] {
  const lists = lines.flatMap(({ text, condition = '' }) => {
    const isConfining =
      /^(?:(?:ForceCommand|ChrootDirectory) (?!none$)|AuthenticationMethods .*,|RefuseConnection yes)/i.test(text)
    return (isConfining ? /\bGroup[\s=]+(\S+)/i.exec(condition) : /^DenyGroups (.*)/i.exec(text))?.[1] ?? []
  })
  return [...new Set(lists.flatMap((list) => list.split(/[\s,"]+/)))]
}

/** Returns the file in which settings take precedence: the drop-in, unless the main file has others before it. */
export function findFirstFile(settings: readonly SshdSetting[]): string {
  const main = settings.filter(({ path }) => path === SSHD_CONFIG)
  const first = main.find(({ keyword, value }) => !/^include$/i.test(keyword) || value.includes('sshd_config.d/*'))
  return /^include$/i.test(first?.keyword ?? '') ? KEPT_DROP_IN : SSHD_CONFIG
}

/**
 * Puts the kept lines into a file, in place of earlier ones. General settings go to the top, where they take precedence.
 * `Match` blocks go to the end, because what follows one overrides the general settings, even after `Match all`.
 * @returns whether the file has changed
 */
export async function writeHardening(
  machine: TargetMachine,
  file: string,
  lines: readonly KeptLine[],
): Promise<boolean> {
  const path = await resolveOn(machine, file)
  const found = await readPresent(machine, path, MAX_BYTES)
  const present = found === undefined ? '' : textOf(found.content)
  const blocks = Map.groupBy(lines, ({ condition }) => condition)
  const textsOf = (condition?: string) => new Set(blocks.get(condition)?.map(({ text }) => text))
  const enclose = (texts: readonly string[]) => (texts.length === 0 ? '' : `${START}${texts.join('\n')}\n${END}`)
  const conditional = [...blocks.keys()].flatMap((one) => (one === undefined ? [] : [`Match ${one}`, ...textsOf(one)]))
  let text = enclose([...textsOf()]) + present.replace(BLOCK, '')
  if (conditional.length > 0) text = text.replace(/[^\n]$/, '$&\n') + enclose([...conditional, 'Match all'])
  if (text === present) return false
  const owner = givenOwner(machine, found?.entry ?? { uid: 0, gid: 0 })
  const write = { do: 'write', path, content: bytesOf(text), mode: found?.entry.mode ?? 0o600, owner } as const
  const isEmpty = text === '' && file === KEPT_DROP_IN
  await machine.change(isEmpty ? [{ do: 'remove', path }] : [...(await missingParents(machine, path)), write])
  return true
}

/** Names the kept settings that are in force; empty if there are none. A command may contain a secret, so it is left out. */
export function formatHardening(lines: readonly KeptLine[]): string {
  const names = lines
    .filter(({ text }) => !text.startsWith(OVERRIDDEN))
    .map(({ text, condition }) => {
      const name = /^ForceCommand\b/i.exec(text)?.[0] ?? text
      return condition === undefined ? name : `${name} (Match ${condition})`
    })
  return printable(shorten(names.join(', '), MAX_SHOWN_CHARS))
}
