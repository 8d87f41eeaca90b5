import { Secret } from '@muster/protocol/secret.ts'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'
import { optionFinder, parseInteger, splitEntries } from '../sections/option-values.ts'
import type { Option, Section } from '../userdata/ini.ts'
import { createProblemList, type ProblemList } from '../userdata/problem.ts'
import { condorSchema, DEFAULT_PORTS, DEFAULT_UID_DOMAIN, MIN_SECRET_CHARS } from './condor-schema.ts'
import { isHostName } from './names.ts'
import { type Decoded, defineContextPlugin } from './plugin.ts'

const CONFIG = '/etc/condor/config.d/50-muster'
/** Apart from the other settings, since a worker goes on with its jobs when its head has moved. */
const HEAD_CONFIG = '/etc/condor/config.d/49-muster-head'
const PASSWORD_FILE = '/etc/condor/muster-pool'
const ORIGIN = { plugin: 'condor' }
/** The queue has it on whatever machine the head is; with its last character, HTCondor adds none of its own. */
const QUEUE_NAME = 'muster@'

/** One line of the configuration, or one attribute. */
interface Setting {
  readonly name: string
  readonly value: string
}

interface CondorSettings {
  readonly role: 'head' | 'worker'
  readonly head: string | undefined
  readonly secret: Secret
  readonly attributes: readonly Setting[]
  /** Lines that stand for an option each. */
  readonly lines: readonly Setting[]
}

/** `[condor]`: workers present the password of the pool, so the head needs no list of them. */
export const condorPlugin = defineContextPlugin<CondorSettings>({
  name: 'condor',
  section: 'condor',
  title: 'HTCondor pool',
  schema: condorSchema,
  // There is no sense in a default for any of it.
  decode: (section) => (section === undefined ? { settings: undefined, diagnostics: [] } : decodeCondor(section)),
  plan: ({ settings, facts }) => planCondor(settings, facts),
})

function decodeCondor(section: Section): Decoded<CondorSettings> {
  const find = optionFinder(section, condorSchema)
  const problems = createProblemList()
  const head = find('head')?.value || undefined
  const role = find('role')?.value || (head === undefined ? 'head' : 'worker')
  if (head !== undefined && !isHostName(head)) {
    // Left out, it would make the machine a head of its own.
    const span = find('head')?.valueSpan ?? section.span
    problems.add('unusual-value', span, 'This is neither a host name nor an IPv4 address')
  }
  if (role === 'worker' && head === undefined) {
    const span = find('head')?.keySpan ?? section.span
    problems.add('key-missing', span, 'A worker needs a value for "head"', 'For example: head={{service.head.address}}')
  }
  const secret = find('secret')
  if (secret !== undefined && secret.value !== '' && secret.value.length < MIN_SECRET_CHARS) {
    const message = `The secret has fewer than ${MIN_SECRET_CHARS} characters: it can be guessed by trying`
    problems.add('unusual-value', secret.valueSpan, message, 'In a cluster, write secret={{cluster.secret.condor}}.')
  }
  const settings: CondorSettings = {
    role: role === 'worker' ? 'worker' : 'head',
    head,
    secret: new Secret(secret?.value ?? ''),
    attributes: readSettings(find('attributes'), problems),
    lines: [...readLines(find, problems), ...readSettings(find('extra_vars'), problems)],
  }
  return { settings, diagnostics: problems.all() }
}

/** Options that are one line of the configuration each. */
function readLines(find: (key: string) => Option | undefined, problems: ProblemList): readonly Setting[] {
  const domain = find('uid_domain')
  if (domain !== undefined && domain.value !== '' && domain.value !== '*' && !isHostName(domain.value)) {
    problems.add('invalid-value', domain.valueSpan, 'This is not the name of a domain')
  }
  for (const key of ['collector_name', 'condor_admin']) {
    const option = find(key)
    if (option !== undefined) checkValue(option.value, option.valueSpan, problems)
  }
  const machines = splitEntries(find('allow_write'), 'list')
  for (const { text, span } of machines) {
    if (!/^[\w.*@/:[\]-]+$/.test(text)) problems.add('invalid-value', span, 'This is not a machine or a group of them')
  }
  const given: readonly (readonly [name: string, value: string | undefined])[] = [
    ['UID_DOMAIN', domain?.value || DEFAULT_UID_DOMAIN],
    // Accounts of any domain are the same person then.
    ...(domain?.value === '*'
      ? ([
          ['TRUST_UID_DOMAIN', 'True'],
          ['SOFT_UID_DOMAIN', 'True'],
        ] as const)
      : []),
    ['COLLECTOR_NAME', find('collector_name')?.value],
    ['CONDOR_ADMIN', find('condor_admin')?.value],
    ['ALLOW_WRITE', machines.map(({ text }) => text).join(', ')],
    ...readPorts(find, problems),
  ]
  return given.flatMap(([name, value = '']) => (value === '' ? [] : [{ name, value }]))
}

function readPorts(
  find: (key: string) => Option | undefined,
  problems: ProblemList,
): readonly (readonly [name: string, value: string])[] {
  const [low, high] = [find('lowport'), find('highport')]
  const option = high ?? low
  if (option === undefined || option.value === '') return []
  const from = parseInteger(low?.value ?? '') ?? DEFAULT_PORTS.low
  const to = parseInteger(high?.value ?? '') ?? DEFAULT_PORTS.high
  if (from > to) problems.add('invalid-value', option.valueSpan, `There are no ports from ${from} to ${to}`)
  return [
    ['LOWPORT', `${from}`],
    ['HIGHPORT', `${to}`],
  ]
}

/** Entries `NAME=VALUE`. None of them may go on in the next line, which would become a part of the value. */
function readSettings(option: Option | undefined, problems: ProblemList): readonly Setting[] {
  return splitEntries(option, 'environment').map(({ text, span }) => {
    const at = text.indexOf('=')
    const name = text.slice(0, Math.max(at, 0)).trim()
    const value = text.slice(at + 1).trim()
    if (!/^[A-Za-z_][A-Za-z0-9_.]{0,127}$/.test(name)) {
      problems.add('invalid-value', span, 'This is not a setting', 'Write NAME=VALUE, entries separated by commas.')
    } else checkValue(value, span, problems)
    return { name, value }
  })
}

function checkValue(value: string, span: Option['valueSpan'], problems: ProblemList): void {
  if (value.endsWith('\\')) problems.add('invalid-value', span, 'A value cannot end with a backslash')
}

function planCondor(settings: CondorSettings, facts: InstanceFacts): readonly Resource[] {
  const password = new Secret(bytesToHex(sha256(utf8ToBytes(`condor ${settings.secret.reveal()}`))))
  const head = settings.head ?? facts.address ?? facts.fqdn
  return [
    { kind: 'file', path: PASSWORD_FILE, content: password, mode: 0o600, owner: {}, origin: ORIGIN },
    configFile(CONFIG, condorConfig(settings, facts)),
    configFile(HEAD_CONFIG, `CONDOR_HOST = ${head}\n`),
    {
      kind: 'service',
      unit: 'condor',
      restartOn: [CONFIG, PASSWORD_FILE],
      reloadOn: [HEAD_CONFIG],
      origin: ORIGIN,
    },
  ]
}

function configFile(path: string, text: string): Resource {
  return { kind: 'file', path, content: new TextEncoder().encode(text), mode: 0o644, owner: {}, origin: ORIGIN }
}

function condorConfig({ role, attributes, lines }: CondorSettings, facts: InstanceFacts): string {
  const settings = [
    ...(facts.address === undefined ? [] : [`NETWORK_INTERFACE = ${facts.address}`]),
    `DAEMON_LIST = MASTER, ${role === 'head' ? 'COLLECTOR, NEGOTIATOR, SCHEDD' : 'STARTD'}`,
    `SEC_PASSWORD_FILE = ${PASSWORD_FILE}`,
    'SEC_DEFAULT_AUTHENTICATION_METHODS = FS, PASSWORD',
    ...(role === 'worker' ? workerLines(attributes) : HEAD_LINES),
    ...lines.map(({ name, value }) => `${name} = ${value}`),
  ]
  return `${settings.join('\n')}\n`
}

const HEAD_LINES = [
  `SCHEDD_NAME = ${QUEUE_NAME}`,
  '# Apart from the queue, of which copies are kept: it may be much larger.',
  'HISTORY = $(LOG)/history',
  '# After a job for several machines, they are free for others so many seconds later.',
  'UNUSED_CLAIM_TIMEOUT = 30',
]

function workerLines(given: readonly Setting[]): readonly string[] {
  // Jobs for several machines at once run on those alone that name the queue.
  const attributes = [{ name: 'DedicatedScheduler', value: `DedicatedScheduler@${QUEUE_NAME}` }, ...given]
  return [
    '# One slot, of which each job gets what it asks for.',
    'NUM_SLOTS_TYPE_1 = 1',
    'SLOT_TYPE_1 = 100%',
    'SLOT_TYPE_1_PARTITIONABLE = True',
    '# People need no accounts here: jobs run as nobody, and bring their files.',
    'STARTER_ALLOW_RUNAS_OWNER = False',
    '# Jobs in containers see the software of the experiments, too, where it is installed.',
    'SINGULARITY_BIND_EXPR = "/cvmfs"',
    ...attributes.map(({ name, value }) => `${name} = ${JSON.stringify(value)}`),
    `STARTD_ATTRS = ${attributes.map(({ name }) => name).join(', ')}`,
  ]
}
