import { Secret } from '@muster/protocol/secret.ts'
import { optionFinder, parseBoolean, splitEntries } from '../../sections/option-values.ts'
import type { PluginSchema } from '../../sections/schema.ts'
import { createProblemList } from '../../userdata/diagnostics/problem.ts'
import type { Section } from '../../userdata/ini/ini.ts'
import { JOB_KEYS } from '../batch-worker.ts'
import { isHostName } from '../names.ts'
import type { Decoded } from '../plugin.ts'
import { decodeOwnLines } from './own-lines.ts'

/** Minimum length of the MUNGE secret. A shorter one could be brute-forced. */
const MIN_KEY_CHARS = 16
const KEY_HINT = 'In a cluster, write munge_key={{cluster.secret.munge}}.'

/** The keys of `[slurm]`. */
export const schema: PluginSchema = {
  description:
    'Installs Slurm and MUNGE, and sets up the machine as the head or a worker of a Slurm cluster. Workers register with the head automatically.',
  keys: [
    {
      key: 'role',
      type: 'choice',
      choices: ['head', 'worker'],
      isRequired: true,
      description: 'The head manages the queue, and workers run its jobs.',
      example: 'head',
    },
    {
      key: 'munge_key',
      type: 'text',
      isRequired: true,
      isSecret: true,
      description: `Shared secret that authenticates the machines of the cluster, at least ${MIN_KEY_CHARS} characters long. The MUNGE key is derived from it.`,
      example: '{{cluster.secret.munge}}',
    },
    {
      key: 'head',
      reviewAs: 'Joins the Slurm cluster of this head, which can then run programs here as root',
      type: 'text',
      description:
        "Address or host name of the head. Required on workers. On the head, it defaults to the machine's own address.",
      example: '{{service.head.address}}',
    },
    {
      key: 'features',
      type: 'list',
      description: 'Worker features that jobs can request with `--constraint`.',
      example: '{{self.cloud}},fast',
    },
    ...JOB_KEYS,
    {
      key: 'settings',
      reviewAs: 'Slurm settings, which can run programs as root',
      type: 'text',
      description:
        'Your own lines for `slurm.conf`, separated by semicolons. Each replaces the line of the same name that Muster would write.',
      example: 'OverTimeLimit=10; PartitionName=short Nodes=ALL MaxTime=60',
    },
  ],
}

/** A decoded `[slurm]` section. */
export interface SlurmSettings {
  readonly role: 'head' | 'worker'
  readonly mungeKey: Secret
  readonly head: string | undefined
  readonly features: readonly string[]
  /** These two are undefined unless the owner has set them. */
  readonly hasBuildTools: boolean | undefined
  readonly hasUserNamespaces: boolean | undefined
  /** The owner's lines for `slurm.conf`. */
  readonly ownLines: readonly string[]
}

/** Decodes `[slurm]`. */
export function decodeSettings(section: Section | undefined): Decoded<SlurmSettings> {
  // There are no sensible defaults without a section.
  if (section === undefined) return { settings: undefined, diagnostics: [] }
  const find = optionFinder(section, schema)
  const problems = createProblemList()
  const role = find('role')?.value.toLowerCase() === 'worker' ? 'worker' : 'head'
  const key = find('munge_key')
  if (key !== undefined && key.value !== '' && key.value.length < MIN_KEY_CHARS) {
    problems.add('invalid-value', key.valueSpan, `The key is shorter than ${MIN_KEY_CHARS} characters`, KEY_HINT)
  }
  const head = find('head')
  if (head !== undefined && head.value !== '' && !isHostName(head.value)) {
    problems.add('invalid-value', head.valueSpan, 'This is neither a host name nor an IPv4 address')
  }
  if (role === 'worker' && (head === undefined || head.value === '')) {
    const span = head?.keySpan ?? section.span
    problems.add('key-missing', span, 'A worker needs a value for "head"', 'For example: head={{service.head.address}}')
  }
  const features = splitEntries(find('features'), 'list')
  for (const { text, span } of features) {
    if (!/^[A-Za-z][\w.-]{0,63}$/.test(text)) problems.add('invalid-value', span, 'This is not a valid feature name')
  }
  const ownLines = decodeOwnLines(find('settings'), problems)
  const diagnostics = problems.all()
  const settings: SlurmSettings = {
    role,
    mungeKey: new Secret(key?.value ?? ''),
    head: head?.value || undefined,
    features: [...new Set(features.map(({ text }) => text))],
    hasBuildTools: parseBoolean(find('build_tools')?.value ?? ''),
    hasUserNamespaces: parseBoolean(find('user_namespaces')?.value ?? ''),
    ownLines,
  }
  return { settings: diagnostics.length > 0 ? undefined : settings, diagnostics }
}
