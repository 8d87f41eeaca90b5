import type { KeySchema, PluginSchema } from '../sections/schema.ts'

/** A shorter secret could be guessed by trying. */
export const MIN_SECRET_CHARS = 16

/** Domain of the accounts of a pool that names none; all machines of a pool must have the same. */
export const DEFAULT_UID_DOMAIN = 'muster'

/** Of a range of ports of which only one end is given. */
export const DEFAULT_PORTS = { low: 9600, high: 9700 }

const KEYS: readonly KeySchema[] = [
  {
    key: 'role',
    type: 'choice',
    choices: ['head', 'worker'],
    description:
      'The head keeps the queue; workers run its jobs. Without it, a machine that names a head is a worker, and one that names none is the head.',
    example: 'head',
  },
  {
    key: 'head',
    aliases: ['condor_master'],
    type: 'text',
    description: 'Address or name of the head. Workers need it; the head itself uses its own address without it.',
    example: '{{service.head.address}}',
  },
  {
    key: 'secret',
    aliases: ['condor_secret'],
    type: 'text',
    isRequired: true,
    isSecret: true,
    description: `Text by which the machines of the pool know each other, of ${MIN_SECRET_CHARS} characters or more: the password of the pool is made of it.`,
    example: '{{cluster.secret.condor}}',
  },
  {
    key: 'attributes',
    type: 'environment',
    description: 'What jobs can ask for in their `requirements`, as `Cloud == "cern"`; for workers.',
    example: 'Cloud={{self.cloud}},Storage=fast',
  },
  {
    key: 'uid_domain',
    type: 'text',
    default: DEFAULT_UID_DOMAIN,
    description: 'Domain in which an account is the same person on every machine; the same in the whole pool.',
    example: 'example.org',
  },
  {
    key: 'collector_name',
    type: 'text',
    description: 'Name of the pool, for people.',
    example: 'Analysis',
  },
  {
    key: 'condor_admin',
    type: 'text',
    description: 'Mail address to which HTCondor writes when something is wrong.',
    example: 'admin@example.org',
  },
  {
    key: 'allow_write',
    type: 'list',
    description:
      'Machines that may take part in the pool, as HTCondor writes them. Without it, all that have the secret.',
    example: '*.example.org,10.0.0.*',
  },
  {
    key: 'lowport',
    type: 'integer',
    minimum: 1024,
    maximum: 65535,
    description: `First port that HTCondor may use besides 9618; ${DEFAULT_PORTS.low} where only the last one is given.`,
    example: '9600',
  },
  {
    key: 'highport',
    type: 'integer',
    minimum: 1024,
    maximum: 65535,
    description: `Last such port; ${DEFAULT_PORTS.high} where only the first one is given.`,
    example: '9700',
  },
  {
    key: 'extra_vars',
    type: 'environment',
    description: 'More settings of HTCondor; a value holds no comma.',
    example: 'MAX_JOBS_RUNNING=500,CLAIM_WORKLIFE=1200',
  },
]

const IGNORED: readonly KeySchema[] = [
  {
    key: 'hostname',
    type: 'text',
    ignored: 'another section names the machine',
    instead: 'Write plugins=hostname, and the name in the section [hostname].',
    description: 'Was the name of the machine.',
  },
  { key: 'use_ips', type: 'text', ignored: 'the pool always uses addresses', description: 'Was a choice.' },
  ...['condor_user', 'condor_group', 'condor_dir'].map(
    (key): KeySchema => ({
      key,
      type: 'text',
      ignored: 'HTCondor is used as it was installed',
      description: 'Was a part of the installation.',
    }),
  ),
]

/** Every option of `[condor]` (CONTEXT-SPEC 2.4). */
export const condorSchema: PluginSchema = {
  description:
    'Makes the machine the head of an HTCondor pool, or one of its workers, which the head takes in by themselves. HTCondor 9 or newer has to be installed.',
  keys: [...KEYS, ...IGNORED],
}
