import { Secret } from '@muster/protocol/secret.ts'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import type { InstanceFacts } from '../resources/facts.ts'
import type { Ownership, Resource } from '../resources/resource.ts'
import { shellAssignment } from '../resources/shell-assignment.ts'
import { optionFinder, splitEntries } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { createProblemList } from '../userdata/problem.ts'
import { isHostName } from './names.ts'
import { defineContextPlugin } from './plugin.ts'
import { STATE_FOLDER, slurmConfig, workerOptions } from './slurm-config.ts'

const MUNGE_KEY = '/etc/munge/munge.key'
const SLURM_CONFIG = '/etc/slurm/slurm.conf'
/** Of the head, on its workers. */
const HEAD_NAME = 'slurm-head.muster'
/** A shorter one could be guessed by trying. */
const MIN_KEY_CHARS = 16

const schema: PluginSchema = {
  description:
    'Makes the machine the head of a Slurm cluster, or one of its workers, which the head takes in by themselves. Slurm and MUNGE have to be installed.',
  keys: [
    {
      key: 'role',
      type: 'choice',
      choices: ['head', 'worker'],
      isRequired: true,
      description: 'The head keeps the queue; workers run its jobs.',
      example: 'head',
    },
    {
      key: 'munge_key',
      type: 'text',
      isRequired: true,
      isSecret: true,
      description: `Text of at least ${MIN_KEY_CHARS} characters by which the machines of the cluster know each other: the key of MUNGE is made of it.`,
      example: '{{cluster.secret.munge}}',
    },
    {
      key: 'head',
      type: 'text',
      description:
        'Address or name of the head. Workers need it; the head itself uses its own address when it is not given.',
      example: '{{service.head.address}}',
    },
    {
      key: 'features',
      type: 'list',
      description: 'Words for which jobs can ask with `--constraint`; for workers.',
      example: '{{self.cloud}},fast',
    },
  ],
}

interface SlurmSettings {
  readonly role: 'head' | 'worker'
  readonly mungeKey: Secret
  readonly head: string | undefined
  readonly features: readonly string[]
}

/** `[slurm]`: workers are dynamic nodes, so the head needs no list of them. */
export const slurmPlugin = defineContextPlugin<SlurmSettings>({
  name: 'slurm',
  section: 'slurm',
  title: 'Slurm cluster',
  schema,
  decode(section) {
    // There is no sense in a default for any of it.
    if (section === undefined) return { settings: undefined, diagnostics: [] }
    const find = optionFinder(section, schema)
    const problems = createProblemList()
    const role = find('role')?.value.toLowerCase() === 'worker' ? 'worker' : 'head'
    const key = find('munge_key')
    if (key !== undefined && key.value !== '' && key.value.length < MIN_KEY_CHARS) {
      problems.add('invalid-value', key.valueSpan, `The key has fewer than ${MIN_KEY_CHARS} characters`, KEY_HINT)
    }
    const head = find('head')
    if (head !== undefined && head.value !== '' && !isHostName(head.value)) {
      problems.add('invalid-value', head.valueSpan, 'This is neither a host name nor an IPv4 address')
    }
    if (role === 'worker' && (head === undefined || head.value === '')) {
      const span = head?.keySpan ?? section.span
      problems.add(
        'key-missing',
        span,
        'A worker needs a value for "head"',
        'For example: head={{service.head.address}}',
      )
    }
    const features = splitEntries(find('features'), 'list')
    for (const { text, span } of features) {
      if (!/^[A-Za-z][\w.-]{0,63}$/.test(text)) problems.add('invalid-value', span, 'This is not the name of a feature')
    }
    const diagnostics = problems.all()
    const settings: SlurmSettings = {
      role,
      mungeKey: new Secret(key?.value ?? ''),
      head: head?.value || undefined,
      features: [...new Set(features.map(({ text }) => text))],
    }
    return { settings: diagnostics.length > 0 ? undefined : settings, diagnostics }
  },
  plan: ({ settings, facts }) => [
    ...planMunge(settings),
    ...(settings.role === 'head' ? planHead(settings, facts) : planWorker(settings, facts)),
  ],
})

const KEY_HINT = 'In a cluster, write munge_key={{cluster.secret.munge}}.'
const ORIGIN = { plugin: 'slurm' }

function ownedBy(name: string): Ownership {
  return { user: name, group: name, isOfProgram: true }
}

/** MUNGE wants 32 bytes or more; this has the same length for every text. */
function planMunge({ mungeKey }: SlurmSettings): readonly Resource[] {
  const content = new Secret(bytesToHex(sha256(utf8ToBytes(`munge ${mungeKey.reveal()}`))))
  return [
    { kind: 'file', path: MUNGE_KEY, content, mode: 0o400, owner: ownedBy('munge'), origin: ORIGIN },
    { kind: 'service', unit: 'munge', restartOn: [MUNGE_KEY], origin: ORIGIN },
  ]
}

function planHead({ head }: SlurmSettings, facts: InstanceFacts): readonly Resource[] {
  // slurmctld runs only where the machine has this very name.
  const [name = ''] = facts.hostname.split('.')
  const config = slurmConfig({ name, address: head ?? facts.address ?? name })
  return [
    { kind: 'directory', path: STATE_FOLDER, mode: 0o700, owner: ownedBy('slurm'), origin: ORIGIN },
    configFile(config),
    { kind: 'service', unit: 'slurmctld', restartOn: [SLURM_CONFIG, MUNGE_KEY], origin: ORIGIN },
  ]
}

function planWorker({ head = '', features }: SlurmSettings, facts: InstanceFacts): readonly Resource[] {
  const isDebian = ['debian', 'ubuntu'].includes(facts.os.id)
  const options = isDebian ? '/etc/default/slurmd' : '/etc/sysconfig/slurmd'
  const isAddress = /^[\d.]+$/.test(head)
  return [
    ...(isAddress ? [headName(head)] : []),
    // With the address in it, it changes with the head: then slurmd starts again, and tells the new one of itself.
    configFile(`# The head is at ${head}.\n${slurmConfig({ name: 'head', address: isAddress ? HEAD_NAME : head })}`),
    {
      kind: 'edit',
      path: options,
      edits: [shellAssignment('SLURMD_OPTIONS', workerOptions(facts, features))],
      whenMissing: 'create',
      mode: 0o644,
      origin: ORIGIN,
    },
    { kind: 'service', unit: 'slurmd', restartOn: [SLURM_CONFIG, MUNGE_KEY, options], origin: ORIGIN },
  ]
}

/**
 * Gives the head a name on its workers. A job that runs keeps the configuration that it was started with, and looks up
 * the name when it ends: so it finds a head that has moved to another address meanwhile.
 */
function headName(address: string): Resource {
  const line = `${address} ${HEAD_NAME}`
  const edits = [{ edit: 'replace-first', pattern: `\\s${HEAD_NAME.replaceAll('.', '\\.')}$`, line }] as const
  return { kind: 'edit', path: '/etc/hosts', edits, whenMissing: 'create', mode: 0o644, origin: ORIGIN }
}

function configFile(text: string): Resource {
  const content = new TextEncoder().encode(text)
  return { kind: 'file', path: SLURM_CONFIG, content, mode: 0o644, owner: {}, origin: ORIGIN }
}
