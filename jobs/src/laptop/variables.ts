import { existsSync } from 'node:fs'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isSecretVariable, mayBeSecretVariable } from '@muster/runtime/workstation/credential-patterns.ts'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { followLinks } from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import type { Decisions } from './decisions.ts'
import { type Lack, optionsFor } from './lacks.ts'
import { withoutComments } from './scripts.ts'

/*
 * The gate for variables, whether they come from the shell, an environment or a project's file. A job gets those that the
 * user names or says yes to, and otherwise only numbers, switches, and the names of her locale and time zone. No other value is recorded,
 * because no name tells whether it is a secret.
 */

/** A job's variables, by name. */
export interface JobVariables {
  /** Numbers and switches, which are recorded with the job. */
  readonly plain: ReadonlyMap<string, string>
  /** All others. They are deleted when the job ends. */
  readonly secrets: ReadonlyMap<string, Secret>
}

/** The values of --env and --secret. */
type VariableFlags = Partial<Readonly<Record<'env' | 'secret', readonly string[]>>>
/** The variables that the user's environment sets. Without a value, the job would only have the shell's. */
type StoredVariables = ReadonlyMap<string, string | undefined>

/** The variables that the user has named, and where she has a value for each: given for this job, in her shell, or nowhere. */
export type NamedVariables = ReadonlyMap<string, 'given' | 'shell' | 'unset'>

/** A variable that a project's file sets. */
export interface DeclaredVariable {
  readonly name: string
  readonly value: string
  /** The file, or the part of it. */
  readonly source: string
  /** Whether the value refers to other variables, as in `bin:$PATH`, which the worker expands. */
  readonly isExpanded: boolean
}

const PYTHON_VARIABLES = [
  ...['PATH', 'VIRTUAL_ENV', 'PYTHONPATH', 'PYTHONNOUSERSITE', 'PYENV_VERSION'],
  ...['CONDA_PREFIX', 'CONDA_EXE', 'CONDA_ENVS_PATH', 'MAMBA_ROOT_PREFIX'],
  ...['R_LIBS', 'R_LIBS_USER'],
] as const
/** The variables that lead to the user's Python or R and its packages. Their values are not sent. */
export type PythonVariables = Readonly<Record<(typeof PYTHON_VARIABLES)[number], string | undefined>>

/** A script may read any variable whose name it mentions. How it does so differs with each language and library. */
const MENTIONED_NAME = /\b[A-Z][A-Z\d_]{0,127}\b/g
const SET_ON_WORKERS =
  /^(HOME|USER|LOGNAME|(OLD)?PWD|(PYTHON|LD_LIBRARY_|MAN)?PATH|SHELL|TERM|LANG|LC_.*|TZ|TMPDIR|HOSTNAME|VIRTUAL_ENV(_PROMPT)?|PS1|SHLVL|E?UID|COLUMNS|LINES|R_LIBS(_USER)?|(CONDA|SLURM|MUSTER|SSH|XDG)_.*|.*_(NUM_THREADS|VISIBLE_DEVICES))$/
/** These describe the user's desktop or network, and would mislead a job. */
const OF_THIS_COMPUTER = /^((WAYLAND_)?DISPLAY|EDITOR|VISUAL|PAGER|BROWSER|MAIL|COLORTERM|(HTTPS?|ALL|NO)_PROXY)$/
/** Variables that change results, although no script mentions them. */
const READ_BY_RUNTIMES = ['PYTHONHASHSEED', 'PYTHONOPTIMIZE', 'GSL_RNG_SEED', 'GSL_RNG_TYPE', 'JAX_ENABLE_X64']
const NAME = /^[A-Za-z_]\w{0,127}$/
const HARMLESS_VALUE = /^(-?\d{1,10}(\.\d{1,17})?(e-?\d{1,3})?|true|false|yes|no|on|off)$/i

/** The parts of a locale that can change a result or a message. */
const LOCALE_VARIABLES = [
  'LANG',
  ...'ALL COLLATE CTYPE MESSAGES MONETARY NUMERIC TIME'.split(' ').map((part) => `LC_${part}`),
]
/** @see setlocale(3). The parts are too narrow to carry a secret. */
const LOCALE =
  /^(C|POSIX|[a-z]{2,3}(_[A-Z]{2})?)(\.([Uu][Tt][Ff]-?8|(ISO|iso)-?8859-?\d{1,2}|KOI8-[RU]|(EUC-|euc)(JP|KR|TW)|GB(K|2312|18030)|CP125\d))?(@(euro|latin|cyrillic|valencia))?$/
/** A fixed offset, or the rules of a zone, as in `CET-1CEST,M3.5.0,M10.5.0/3`. @see tzset(3) */
const POSIX_ZONE = /^[A-Z]{3,4}[+-]?\d\d?(:\d\d)?([A-Z]{3,4}(,M\d\d?\.\d\.\d(\/\d\d?)?){0,2})?$/

const isHarmless = (name: string, value: string) => HARMLESS_VALUE.test(value) && !mayBeSecretVariable(name, value)

/** Selects all that the planning of software may know of the user's variables. */
export function selectPythonVariables({ variables }: Environment): PythonVariables {
  return Object.fromEntries(PYTHON_VARIABLES.map((name) => [name, variables[name]])) as PythonVariables
}

/** Lists the names of --env and --secret, and those with an earlier yes, without their values. @throws {CliError} usage */
export function listNamedVariables(
  { variables }: Environment,
  { env = [], secret = [] }: VariableFlags,
  allowed: readonly string[] = [],
): NamedVariables {
  const inShell = (name: string) => (variables[name] === undefined ? 'unset' : 'shell')
  return new Map([
    ...Array.from(
      parseAssignments([...allowed, ...env]),
      ([name, typed]) => [name, typed === undefined ? inShell(name) : 'given'] as const,
    ),
    ...Array.from(parseAssignments(secret).keys(), (name) => [name, 'given'] as const),
  ])
}

/**
 * Whether a job gets the value that a project's file has for a variable. The user's own value replaces it, except that her
 * shell's does not replace one that is expanded: that would put this computer's paths into the job.
 */
export function maySendDeclared(named: NamedVariables, { name, value, isExpanded }: DeclaredVariable): boolean {
  const own = named.get(name)
  if (own === undefined) return NAME.test(name) && isHarmless(name, value)
  return own === 'unset' || (own === 'shell' && isExpanded)
}

/**
 * Looks up the values that the user has named. A secret that is not set is prompted for.
 *
 * @param declared - those that the job gets from a project's file need no value here
 * @throws {CliError} usage
 */
export async function readVariables(
  { environment, terminal, signal }: JobsDeps,
  { env = [], secret = [] }: VariableFlags,
  stored: StoredVariables,
  declared: readonly DeclaredVariable[] = [],
): Promise<JobVariables> {
  const find = (name: string) => environment.variables[name] ?? stored.get(name)
  const valueOfVariable = (name: string) => {
    const value = find(name)
    if (value !== undefined) return value
    throw new CliError('usage', `The variable ${name} is not set`, { hint: `Run "export ${name}=…" first.` })
  }
  const [plain, secrets] = [new Map<string, string>(), new Map<string, Secret>()]
  const hidden = parseAssignments(secret)
  for (const [name, typed] of hidden) {
    if (typed !== undefined) {
      throw new CliError('usage', '--secret takes only a name, because other users can see arguments', {
        hint: `Export ${name}, and use --secret ${name}.`,
      })
    }
    const isPrompted = find(name) === undefined && terminal.isInteractive
    secrets.set(name, isPrompted ? await terminal.promptHidden(`${name}: `, signal) : new Secret(valueOfVariable(name)))
  }
  const named = listNamedVariables(environment, { env, secret })
  const fromFiles = new Set(declared.filter((one) => maySendDeclared(named, one)).map(({ name }) => name))
  for (const [name, typed] of parseAssignments(env)) {
    if (hidden.has(name) || fromFiles.has(name)) continue
    const value = typed ?? valueOfVariable(name)
    if (isHarmless(name, value)) plain.set(name, value)
    else secrets.set(name, new Secret(value))
  }
  return { plain, secrets }
}

/** Returns the values of --env that repeat a job, and the names whose values the user would have to type again. */
export function recordVariables(
  { env = [], secret = [] }: VariableFlags,
  { plain }: JobVariables,
): Readonly<Record<'env' | 'unrecorded', readonly string[]>> {
  const others = [...parseAssignments(env)].filter(([name]) => !plain.has(name) && !secret.includes(name))
  return {
    env: [...Array.from(plain, (pair) => pair.join('=')), ...others.map(([name]) => name)],
    unrecorded: others.flatMap(([name, typed]) => (typed === undefined ? [] : name)),
  }
}

/** Refuses to repeat a job without the values that were typed for it. The shell may have others. @throws {CliError} usage */
export function requireUnrecorded(
  job: string,
  names: readonly string[],
  { env = [], secret = [] }: VariableFlags,
): void {
  const given = parseAssignments([...env, ...secret])
  const missing = names.filter((name) => !given.has(name))
  if (missing.length === 0) return
  throw new CliError('usage', `Job ${job} had ${missing.join(', ')}, but only numbers and switches are recorded`, {
    hint: `Add: ${missing.map((name) => `--env ${name}=…`).join(' ')}`,
  })
}

/** Returns a warning if a command starts by setting what looks like a secret. */
export function warnAboutAssignments(argv: readonly string[]): readonly string[] {
  const names = argv.flatMap((arg) => {
    const [, name, value] = /^(\w+)=(.+)/s.exec(arg) ?? []
    return name !== undefined && isSecretVariable(name, value) ? name : []
  })
  return names.map((name) => printable(`${name}=… is recorded with the job. To avoid that, use --secret ${name}.`))
}

/** What a job may read of the variables that the user has not named for it. */
export interface UnnamedVariables {
  /** Numbers and switches of her shell or her environment. */
  readonly inherited: ReadonlyMap<string, string>
  /** The names of the others that have her yes. */
  readonly allowed: readonly string[]
  /** Her locale and time zone, which decide how a job sorts text, and reads numbers and dates. */
  readonly locale: ReadonlyMap<string, string>
  /** One line with the values that the job gets without her yes, except for the locale. */
  readonly note: string | undefined
  readonly lacks: readonly Lack[]
}

/** Where a job's variables are mentioned or set. */
export interface VariableSources {
  readonly texts: readonly string[]
  readonly stored: StoredVariables
  readonly declared: readonly DeclaredVariable[]
}

/**
 * Finds the variables that a job's sources mention, that its environment stores, or that a project's file sets. Any value
 * but a number or a switch may be a secret that a cloned project is after, so it needs a yes.
 */
export function findUnnamedVariables(
  { environment }: JobsDeps,
  decisions: Decisions,
  flags: VariableFlags,
  { texts, stored, declared }: VariableSources,
): UnnamedVariables {
  const { variables } = environment
  const named = listNamedVariables(environment, flags)
  const text = texts.join('\n')
  const storedNames = stored.keys().filter((name) => NAME.test(name))
  const read = [
    ...new Set([...(withoutComments(text).match(MENTIONED_NAME) ?? []), ...READ_BY_RUNTIMES, ...storedNames]),
  ].flatMap((name) => {
    const value = variables[name] ?? stored.get(name)
    const isProvided = SET_ON_WORKERS.test(name) || OF_THIS_COMPUTER.test(name) || named.has(name)
    return !value || isProvided || decisions.get(['variable', name]) === false ? [] : [[name, value] as const]
  })
  const { harmless = [], others = [] } = Object.groupBy(read, (pair) => (isHarmless(...pair) ? 'harmless' : 'others'))
  const unnamed = declared.filter(({ name }) => NAME.test(name) && !named.has(name))
  const { locale, unknown } = readLocale(environment, named)

  const reasons = new Map<string, string>()
  for (const { name, value, source } of unnamed.filter((one) => !isHarmless(one.name, one.value))) {
    const isOwn = variables[name] !== undefined && variables[name] !== value
    reasons.set(name, `a variable that ${source} sets${isOwn ? ', and so does your shell' : ''}`)
  }
  for (const name of unknown)
    reasons.set(name, `a variable that names no known ${name === 'TZ' ? 'time zone' : 'locale'}`)
  for (const [name, value] of others) {
    if (isSetByJob(text, name) || (!stored.has(name) && isSetByConda(variables, name, value))) continue
    reasons.set(name, `${isSecretVariable(name, value) ? 'a secret' : 'a'} variable of yours that the job may read`)
  }
  const withDecision = (decision?: boolean) =>
    [...reasons].filter(([name]) => decisions.get(['variable', name]) === decision)
  const automatic = [
    ...harmless.map((pair) => pair.join('=')),
    ...unnamed
      .filter(({ name, value }) => isHarmless(name, value))
      .map((one) => `${one.name}=${one.value} from ${one.source}`),
  ]
  return {
    inherited: new Map(harmless),
    allowed: withDecision(true).map(([name]) => name),
    locale,
    note: automatic.length === 0 ? undefined : printable(`The job gets ${automatic.join(', ')}.`),
    lacks: withDecision(undefined).map(([name, reason]) => ({
      ...optionsFor(isSecretVariable(name, variables[name]) && name in variables ? '--secret' : '--env', name),
      reason,
      decide: (isYes) => decisions.record([[['variable', name], isYes]]),
    })),
  }
}

/** A comparison is no assignment, and a default does not replace the user's value. */
function isSetByJob(text: string, name: string): boolean {
  const assignment = new RegExp(`^[^#\\n]{0,200}(?<![$\\w]|\\$\\{)${name} ?(=(?!=)|<-)(?!.*\\b${name}\\b)`, 'm')
  return assignment.test(text) && !new RegExp(`\\$\\{${name}:?[-=]|[([]["']${name}["']`).test(text)
}

/** Conda's packages set variables such as CC and CFLAGS, and do so in the job's environment too. */
function isSetByConda(variables: Environment['variables'], name: string, value: string): boolean {
  const prefix = variables['CONDA_PREFIX']
  return (
    Boolean(prefix) &&
    (value.includes(`${prefix}/`) || /-conda(_cos\d)?-/.test(value) || `CONDA_BACKUP_${name}` in variables)
  )
}

/** Without a locale, the job has none either. @returns also the variables whose values name no locale or time zone */
function readLocale({ variables }: Environment, named: NamedVariables) {
  const values = new Map(LOCALE_VARIABLES.map((name) => [name, variables[name]]))
  // macOS has a locale that is only an encoding.
  if (values.get('LC_CTYPE') === 'UTF-8') values.set('LC_CTYPE', 'C.UTF-8')
  values.set('TZ', findTimeZone(variables['TZ']))
  const present = [...values].flatMap(([name, value]) => (value && !named.has(name) ? [[name, value] as const] : []))
  const { valid = [], invalid = [] } = Object.groupBy(present, ([name, value]) =>
    (name === 'TZ' ? isTimeZone(value) : LOCALE.test(value)) ? 'valid' : 'invalid',
  )
  return { locale: new Map(valid), unknown: invalid.map(([name]) => name).filter((name) => variables[name]) }
}

function findTimeZone(variable: string | undefined): string {
  const setting = variable?.replace(/^:/, '') ?? '/etc/localtime'
  // A zone's file is often a link to one of another name, so that is only the second choice.
  const nameIn = (path: string) => /\/zoneinfo[\w.]*\/(?:posix\/)?(.+)/.exec(path)?.[1]
  const name = setting.startsWith('/') ? (nameIn(setting) ?? nameIn(followLinks(setting))) : setting || 'UTC'
  return (name ?? new Intl.DateTimeFormat().resolvedOptions().timeZone ?? setting).replace(/^Etc\/UTC$/, 'UTC')
}

function isTimeZone(name: string): boolean {
  if (name === 'UTC' || POSIX_ZONE.test(name)) return true
  if (!/^[A-Z][\w+-]*(\/[\w+-]+){0,2}$/.test(name)) return false
  // Loading the list of Intl takes longer.
  return existsSync(`/usr/share/zoneinfo/${name}`) || Intl.supportedValuesOf('timeZone').includes(name)
}

/** Of several values for one name, the last counts. */
function parseAssignments(texts: readonly string[]): ReadonlyMap<string, string | undefined> {
  return new Map(
    texts.map((text) => {
      const [, name = '', value] = /^([^=]*)(?:=(.*))?$/s.exec(text) ?? []
      if (NAME.test(name)) return [name, value]
      // The text is not repeated: it may be a secret's value.
      throw new CliError('usage', '--env and --secret need the name of a variable', {
        hint: 'For example: --env SEED=7 --secret HF_TOKEN',
      })
    }),
  )
}
