import { Secret } from '@muster/protocol/secret.ts'
import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { planPorts, requiredGpus, textFile } from '../resources/cluster-setup.ts'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Resource } from '../resources/resource.ts'
import { optionFinder, parseBoolean, parseInteger, splitEntries } from '../sections/option-values.ts'
import type { KeySchema, PluginSchema } from '../sections/schema.ts'
import { createProblemList, type ProblemList } from '../userdata/diagnostics/problem.ts'
import type { Option, Section } from '../userdata/ini/ini.ts'
import { JOB_KEYS } from './batch-worker.ts'
import {
  CONDOR_CONFIG,
  CONDOR_PORT,
  type CondorMachine,
  cloudOrderLines,
  clusterLines,
  DRAINING_LINES,
  planCondorService,
  spoolOf,
} from './condor-cluster.ts'
import { poolLines, TOKEN_FOLDER } from './condor-pool.ts'
import { isHostName } from './names.ts'
import { type Decoded, defineContextPlugin } from './plugin.ts'
import { checkSoftware, withSoftware } from './software.ts'

/** Minimum length of the pool secret. A shorter one could be brute-forced. */
const MIN_SECRET_CHARS = 16

/** Default `UID_DOMAIN`. It must be the same on all machines of a pool. */
const DEFAULT_UID_DOMAIN = 'muster'

/** Default bounds for a port range of which only one end is set. */
const DEFAULT_PORTS = { low: 9600, high: 9700 }

const ROLES = ['head', 'worker', 'scaler'] as const

const KEYS: readonly KeySchema[] = [
  {
    key: 'role',
    type: 'choice',
    choices: ROLES,
    description:
      'The head manages the queue, and workers run its jobs. A scaler only reads the queue of an existing pool. Defaults to worker if "head" is set, and to head otherwise.',
    example: 'head',
  },
  {
    key: 'head',
    reviewAs: 'Joins the HTCondor pool of this head, which can then run jobs here',
    aliases: ['condor_master'],
    type: 'text',
    description:
      'Address or host name of the head. Required on workers. With "token", it is the pool\'s central manager, and may have a port. On the head, it defaults to the machine\'s own address.',
    example: '{{service.head.address}}',
  },
  {
    key: 'secret',
    aliases: ['condor_secret'],
    type: 'text',
    isSecret: true,
    description: `Shared secret that authenticates the machines of the pool, at least ${MIN_SECRET_CHARS} characters long. The pool password is derived from it. Required unless "token" is set.`,
    example: '{{cluster.secret.condor}}',
  },
  {
    key: 'token',
    type: 'text',
    isSecret: true,
    description:
      'Output of `condor_token_create`. With it, the machine joins an existing pool, also from behind NAT. It needs the authorizations READ, ADVERTISE_STARTD and ADVERTISE_MASTER.',
    example: '{{cluster.secret.token}}',
  },
  {
    key: 'attributes',
    reviewAs: 'HTCondor attributes, which are also settings',
    type: 'environment',
    description: 'Worker attributes that jobs can match in their `requirements`, for example `Cloud == "cern"`.',
    example: 'Cloud={{self.cloud}},Storage=fast',
  },
  {
    key: 'uid_domain',
    type: 'text',
    default: DEFAULT_UID_DOMAIN,
    description:
      'Domain in which the same account name refers to the same user on every machine. It must be the same across the pool.',
    example: 'example.org',
  },
  {
    key: 'collector_name',
    type: 'text',
    description: 'Display name of the pool.',
    example: 'Analysis',
  },
  {
    key: 'condor_admin',
    type: 'text',
    description: 'Email address to which HTCondor reports problems.',
    example: 'admin@example.org',
  },
  {
    key: 'allow_write',
    type: 'list',
    description: 'Machines that may join the pool, in HTCondor syntax. Defaults to all machines that have the secret.',
    example: '*.example.org,10.0.0.*',
  },
  {
    key: 'lowport',
    type: 'integer',
    minimum: 1024,
    maximum: 65535,
    description: `Lowest port that HTCondor may use besides 9618. Defaults to ${DEFAULT_PORTS.low} if only "highport" is set.`,
    example: '9600',
  },
  {
    key: 'highport',
    type: 'integer',
    minimum: 1024,
    maximum: 65535,
    description: `Highest port that HTCondor may use. Defaults to ${DEFAULT_PORTS.high} if only "lowport" is set.`,
    example: '9700',
  },
  ...JOB_KEYS,
  {
    key: 'extra_vars',
    reviewAs: 'HTCondor settings, which can run programs as root',
    type: 'environment',
    description: 'Additional HTCondor settings. Values cannot contain commas.',
    example: 'MAX_JOBS_RUNNING=500,CLAIM_WORKLIFE=1200',
  },
]

const IGNORED: readonly KeySchema[] = [
  {
    key: 'hostname',
    type: 'text',
    ignored: 'the host name is set in another section',
    instead: 'Write plugins=hostname and set the name in the [hostname] section.',
    description: 'Formerly the host name.',
  },
  {
    key: 'use_ips',
    type: 'text',
    ignored: 'the pool always uses IP addresses',
    description: 'Formerly selected whether the pool used IP addresses or host names.',
  },
  ...['condor_user', 'condor_group', 'condor_dir'].map(
    (key): KeySchema => ({
      key,
      type: 'text',
      ignored: "HTCondor's packages decide this",
      description: 'Formerly an installation setting.',
    }),
  ),
]

/** Schema of the `[condor]` section. */
const condorSchema: PluginSchema = {
  description:
    'Installs HTCondor, and sets up the machine as the head or a worker of a pool. Workers register with the head automatically. An existing installation must be version 9 or newer.',
  keys: [...KEYS, ...IGNORED],
}

/**
 * Config file with only the head's address. It is separate so that workers reload instead of restarting when the head
 * moves.
 */
const HEAD_CONFIG = '/etc/condor/config.d/49-muster-head'
const PASSWORD_FILE = '/etc/condor/muster-pool'
const TOKEN_FILE = `${TOKEN_FOLDER}/muster`
const ORIGIN = { plugin: 'condor' }
/** Name of the schedd on any head. The trailing `@` stops HTCondor from appending the host name. */
const QUEUE_NAME = 'muster@'

/** Prefix of the accounts that run jobs on a worker. The slot's number follows it. */
const SLOT_ACCOUNT = 'condor-slot'
/** Maximum number of job slots per worker. Their accounts must fit in the range of system IDs. */
const MAX_SLOTS = 768
const ACCOUNTS_TIMEOUT_SECONDS = 300

/** One line of the configuration, or one attribute. */
interface Setting {
  readonly name: string
  readonly value: string
}

interface CondorSettings extends CondorMachine {
  readonly head: string | undefined
  readonly secret: Secret
  /** Set for a remote pool. `secret` is then unused. */
  readonly token: Secret | undefined
  readonly attributes: readonly Setting[]
  /** Configuration lines derived from options. */
  readonly lines: readonly Setting[]
}

/** The `[condor]` plugin. Workers authenticate with the pool password, so the head needs no list of them. */
export const condorPlugin = defineContextPlugin<CondorSettings>({
  name: 'condor',
  section: 'condor',
  title: 'HTCondor pool',
  schema: condorSchema,
  // There are no sensible defaults without a section.
  decode: (section) => (section === undefined ? { settings: undefined, diagnostics: [] } : decodeCondor(section)),
  check: ({ facts, span }) => checkSoftware('condor', facts, span),
  plan: ({ settings, facts }) => withSoftware('condor', facts, ORIGIN, planCondor(settings, facts)),
})

function decodeCondor(section: Section): Decoded<CondorSettings> {
  const find = optionFinder(section, condorSchema)
  const problems = createProblemList()
  const head = find('head')?.value || undefined
  const token = find('token')
  const role = ROLES.find((one) => one === find('role')?.value) ?? (head === undefined ? 'head' : 'worker')
  if (head !== undefined && !isHostName(token === undefined ? head : head.replace(/:\d{1,5}$/, ''))) {
    // Only a warning: dropping the value would turn the machine into a head.
    const span = find('head')?.valueSpan ?? section.span
    problems.add('unusual-value', span, 'This is neither a host name nor an IPv4 address')
  }
  if (role !== 'head' && head === undefined) {
    const span = find('head')?.keySpan ?? section.span
    problems.add(
      'key-missing',
      span,
      `A ${role} needs a value for "head"`,
      'For example: head={{service.head.address}}',
    )
  }
  checkCredentials(role, section, find, problems)
  const settings: CondorSettings = {
    role,
    head,
    secret: new Secret(find('secret')?.value ?? ''),
    token: token && new Secret(token.value),
    hasBuildTools: parseBoolean(find('build_tools')?.value ?? ''),
    hasUserNamespaces: parseBoolean(find('user_namespaces')?.value ?? ''),
    attributes: readSettings(find('attributes'), problems),
    lines: [...readLines(find, problems), ...readSettings(find('extra_vars'), problems)],
  }
  return { settings, diagnostics: problems.all() }
}

function checkCredentials(
  role: CondorMachine['role'],
  section: Section,
  find: (key: string) => Option | undefined,
  problems: ProblemList,
): void {
  const [secret, token] = [find('secret'), find('token')]
  const required = role === 'scaler' || token !== undefined ? 'token' : 'secret'
  if (!find(required)?.value) {
    const hint = required === 'secret' ? 'In a cluster, write secret={{cluster.secret.condor}}.' : undefined
    problems.add(
      'key-missing',
      find(required)?.keySpan ?? section.span,
      `[condor] needs a value for "${required}"`,
      hint,
    )
  }
  if (token !== undefined && (role === 'head' || secret !== undefined)) {
    const hint = 'A token joins an existing pool. Set "head" to its central manager, and remove "secret".'
    problems.add('invalid-value', token.keySpan, `"token" conflicts with ${secret ? '"secret"' : 'role=head'}`, hint)
  }
  if (secret !== undefined && secret.value !== '' && secret.value.length < MIN_SECRET_CHARS) {
    const message = `The secret is shorter than ${MIN_SECRET_CHARS} characters and could be guessed`
    problems.add('unusual-value', secret.valueSpan, message, 'In a cluster, write secret={{cluster.secret.condor}}.')
  }
}

/** Reads the options that each map to one configuration line. */
function readLines(find: (key: string) => Option | undefined, problems: ProblemList): readonly Setting[] {
  const domain = find('uid_domain')
  if (domain !== undefined && domain.value !== '' && domain.value !== '*' && !isHostName(domain.value)) {
    problems.add('invalid-value', domain.valueSpan, 'This is not a valid domain name')
  }
  for (const key of ['collector_name', 'condor_admin']) {
    const option = find(key)
    if (option !== undefined) checkValue(option.value, option.valueSpan, problems)
  }
  const machines = splitEntries(find('allow_write'), 'list')
  for (const { text, span } of machines) {
    if (!/^[\w.*@/:[\]-]+$/.test(text)) problems.add('invalid-value', span, 'This is not a valid host or host pattern')
  }
  const given: readonly (readonly [name: string, value: string | undefined])[] = [
    ['UID_DOMAIN', domain?.value || DEFAULT_UID_DOMAIN],
    // With `*`, accounts from any domain count as the same user.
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
  if (from > to)
    problems.add('invalid-value', option.valueSpan, `"lowport" (${from}) is greater than "highport" (${to})`)
  return [
    ['LOWPORT', `${from}`],
    ['HIGHPORT', `${to}`],
  ]
}

/** Reads `NAME=VALUE` entries. Line continuations are rejected, because they would swallow the next line. */
function readSettings(option: Option | undefined, problems: ProblemList): readonly Setting[] {
  return splitEntries(option, 'environment').map(({ text, span }) => {
    const at = text.indexOf('=')
    const name = text.slice(0, Math.max(at, 0)).trim()
    const value = text.slice(at + 1).trim()
    if (!/^[A-Za-z_][A-Za-z0-9_.]{0,127}$/.test(name)) {
      problems.add(
        'invalid-value',
        span,
        'This is not a valid setting',
        'Write NAME=VALUE and separate entries with commas.',
      )
    } else checkValue(value, span, problems)
    return { name, value }
  })
}

function checkValue(value: string, span: Option['valueSpan'], problems: ProblemList): void {
  if (value.endsWith('\\')) problems.add('invalid-value', span, 'A value cannot end with a backslash')
}

function planCondor(settings: CondorSettings, facts: InstanceFacts): readonly Resource[] {
  const head = settings.head ?? facts.address ?? facts.fqdn
  const isRemote = settings.token !== undefined
  return [
    ...planCredential(settings),
    ...(settings.role === 'worker' ? [slotAccounts(slotCount(settings, facts))] : []),
    configFile(CONDOR_CONFIG, condorConfig(settings, facts)),
    configFile(HEAD_CONFIG, [`CONDOR_HOST = ${head}`, ...cloudOrderLines(facts.cluster), ''].join('\n')),
    ...(isRemote ? [] : planPorts(facts.cluster, ORIGIN, { port: CONDOR_PORT })),
    ...planCondorService(
      {
        kind: 'service',
        unit: 'condor',
        restartOn: [CONDOR_CONFIG, ...(isRemote ? [] : [PASSWORD_FILE])],
        // A restart for a new token would end the jobs.
        reloadOn: [HEAD_CONFIG, ...(isRemote ? [TOKEN_FILE] : [])],
        origin: ORIGIN,
      },
      settings,
      facts,
    ),
  ]
}

function planCredential({ secret, token }: CondorSettings): readonly Resource[] {
  const [path, text] =
    token === undefined
      ? [PASSWORD_FILE, sha256(utf8ToBytes(`condor ${secret.reveal()}`)).toHex()]
      : [TOKEN_FILE, `${token.reveal()}\n`]
  return [{ kind: 'file', path, content: new Secret(text), mode: 0o600, owner: {}, origin: ORIGIN }]
}

/** Returns how many jobs a worker can run at once: one per CPU, unless `extra_vars` overcommits it. */
function slotCount({ lines }: CondorSettings, { cpus }: InstanceFacts): number {
  const given = parseInteger(lines.findLast(({ name }) => name.toUpperCase() === 'NUM_CPUS')?.value ?? '')
  return Math.min(MAX_SLOTS, Math.max(1, given ?? cpus))
}

/**
 * Creates one account per job slot. They are system accounts without a home folder, so that they take no user's ID, and
 * a job cannot leave startup files for the next job in its slot.
 */
function slotAccounts(count: number): Resource {
  const name = `${SLOT_ACCOUNT}$n`
  const add = `useradd --system --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin ${name}`
  return {
    kind: 'command',
    name: `condor-accounts-${count}`,
    argv: ['/bin/sh', '-ec', `for n in $(seq ${count}); do id ${name} >/dev/null 2>&1 || ${add}; done`],
    completion: { oncePer: 'context' },
    timeoutSeconds: ACCOUNTS_TIMEOUT_SECONDS,
    onFailure: 'continue',
    origin: ORIGIN,
  }
}

function configFile(path: string, text: string): Resource {
  return { ...textFile(path, text), origin: ORIGIN }
}

function condorConfig(given: CondorSettings, facts: InstanceFacts): string {
  const { role, lines } = given
  const settings = [
    // HTCondor would otherwise prefer the name with a domain.
    ...(facts.cluster === undefined ? [] : [`NETWORK_HOSTNAME = ${facts.cluster.name}`]),
    `DAEMON_LIST = ${DAEMONS[role]}`,
    ...(given.token === undefined ? ownPoolLines(given, facts) : remotePoolLines(given, facts)),
    ...(role === 'worker' && facts.cluster?.gpus !== undefined ? ['use FEATURE : GPUs'] : []),
    ...(role === 'worker' && requiredGpus(facts.cluster) !== undefined ? GPU_JOBS_ONLY : []),
    ...lines.map(({ name, value }) => `${name} = ${value}`),
    ...(role === 'worker' && facts.cluster !== undefined ? DRAINING_LINES : []),
  ]
  return `${settings.join('\n')}\n`
}

const DAEMONS = { head: 'MASTER, COLLECTOR, NEGOTIATOR, SCHEDD', worker: 'MASTER, STARTD', scaler: 'MASTER' }

function ownPoolLines(given: CondorSettings, facts: InstanceFacts): readonly string[] {
  // Parallel jobs only run on workers that name the dedicated scheduler.
  const attributes = [{ name: 'DedicatedScheduler', value: `DedicatedScheduler@${QUEUE_NAME}` }, ...given.attributes]
  return [
    ...(facts.address === undefined ? [] : [`NETWORK_INTERFACE = ${facts.address}`]),
    `SEC_PASSWORD_FILE = ${PASSWORD_FILE}`,
    ...securityLines('PASSWORD', 'the pool password'),
    ...(given.role === 'worker' ? workerLines(attributes, slotCount(given, facts)) : headLines(spoolOf(facts.cluster))),
    ...clusterLines(given.role, facts.cluster),
  ]
}

/** The pool's users are not those of the cluster, so its home and its accounts do not apply. */
function remotePoolLines(given: CondorSettings, facts: InstanceFacts): readonly string[] {
  return [
    ...securityLines('IDTOKENS', 'the token'),
    ...poolLines(facts.cluster),
    ...(given.role === 'worker' ? workerLines(given.attributes, slotCount(given, facts)) : []),
  ]
}

/**
 * HTCondor's packages let anyone on the network read the queue, which includes each job's environment. A setting for
 * one access level overrides the default, so the levels that packages relax are set too.
 */
function securityLines(method: string, credential: string): readonly string[] {
  return [
    `# Every connection is authenticated and encrypted: local users by the file system, machines by ${credential}.`,
    ...['DEFAULT', 'READ'].flatMap((level) =>
      ['AUTHENTICATION', 'ENCRYPTION', 'INTEGRITY'].map((feature) => `SEC_${level}_${feature} = REQUIRED`),
    ),
    ...['DEFAULT', 'READ', 'CLIENT'].map((level) => `SEC_${level}_AUTHENTICATION_METHODS = FS, ${method}`),
  ]
}

const GPU_JOBS_ONLY = [
  '# Other jobs must not keep an expensive worker busy.',
  'START = ($(START:True)) && (TARGET.RequestGPUs ?: 0) > 0',
]

function headLines(spool: string | undefined): readonly string[] {
  return [
    `SCHEDD_NAME = ${QUEUE_NAME}`,
    ...(spool === undefined
      ? [
          '# Keep the history out of the queue folder, which is backed up: it can be much larger.',
          'HISTORY = $(LOG)/history',
        ]
      : ['# The queue and its history outlive this machine.', `SPOOL = ${spool}`]),
    '# Compact the queue log every hour instead of every day, to keep its backups small.',
    'QUEUE_CLEAN_INTERVAL = 3600',
    '# Seconds until the machines of a finished parallel job are released to other jobs.',
    'UNUSED_CLAIM_TIMEOUT = 30',
    '# By default, a new job would wait up to 20 seconds for an idle worker, and a new worker a minute for its jobs.',
    'NEGOTIATOR_CYCLE_DELAY = 2',
    'NEGOTIATOR_INTERVAL = 15',
  ]
}

function workerLines(attributes: readonly Setting[], slots: number): readonly string[] {
  return [
    '# One partitionable slot: each job gets the resources that it requests.',
    `NUM_CPUS = ${slots}`,
    'NUM_SLOTS_TYPE_1 = 1',
    'SLOT_TYPE_1 = 100%',
    'SLOT_TYPE_1_PARTITIONABLE = True',
    '# Users need no accounts here: by default, each job runs under the account of its slot and transfers its files.',
    'STARTER_ALLOW_RUNAS_OWNER = False',
    ...Array.from({ length: slots }, (_, index) => `SLOT1_${index + 1}_USER = ${SLOT_ACCOUNT}${index + 1}`),
    '# This account does not exist: a job in any other slot fails rather than share the account "nobody".',
    `NOBODY_SLOT_USER = ${SLOT_ACCOUNT}-missing`,
    '# Kill whatever a job leaves running, before the next job gets its account.',
    `DEDICATED_EXECUTE_ACCOUNT_REGEXP = ${SLOT_ACCOUNT}[0-9]+`,
    'JOB_EXECDIR_PERMISSIONS = user',
    '# Make experiment software available to jobs in containers, if it is installed.',
    'SINGULARITY_BIND_EXPR = "/cvmfs"',
    ...attributes.map(({ name, value }) => `${name} = ${JSON.stringify(value)}`),
    `STARTD_ATTRS = $(STARTD_ATTRS) ${attributes.map(({ name }) => name).join(', ')}`,
  ]
}
