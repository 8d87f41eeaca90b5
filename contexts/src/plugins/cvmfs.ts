import type { Resource } from '../resources/resource.ts'
import { shellAssignment } from '../resources/shell-assignment.ts'
import { optionFinder, parseBoolean, parseInteger } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import type { Option } from '../userdata/ini.ts'
import { createProblemList, type ProblemList } from '../userdata/problem.ts'
import { spanWithin } from '../userdata/text.ts'
import {
  type ExtraRepository,
  planExtraRepositories,
  readExtraRepositories,
  readRepositories,
} from './cernvm/repositories.ts'
import { isHostAndPort, isSafePath } from './names.ts'
import { defineContextPlugin } from './plugin.ts'

/** Read after the files that come with the client, and never written by it. */
const CONFIG = '/etc/cvmfs/default.local'
/** The client removes files until half of its quota is free, so a smaller one would hold next to nothing. */
const MIN_CACHE_MB = 1000
/** It makes accounts and files, and reads the configuration of the client. */
const SETUP_TIMEOUT_SECONDS = 120

const schema: PluginSchema = {
  description:
    'Configures the client of CernVM-FS (2.11 and newer), so that software appears below /cvmfs when it is first used. The client has to be installed.',
  purpose: 'software',
  keys: [
    {
      key: 'repositories',
      type: 'list',
      description:
        'Repositories that the machine is for, by short or full name. Others can be used as well, unless `unlisted` is off.',
      example: 'atlas,atlas-condb,grid,sft',
    },
    {
      key: 'unlisted',
      type: 'boolean',
      default: 'on',
      description: 'Whether repositories can be used that are not listed.',
      example: 'on',
    },
    {
      key: 'proxy',
      type: 'text',
      description:
        'Web proxies: `|` between those that share the work, `;` before those that are used when all before them fail. DIRECT is none, `auto` asks the network. Without this option the client looks for a proxy in the network and does without if there is none, which suits single machines. Many machines in one place need a cache: see `[squid]`.',
      example: 'http://squid1.example.org:3128|http://squid2.example.org:3128;DIRECT',
    },
    {
      key: 'cache_dir',
      type: 'text',
      description: 'Directory of the cache, on a disk of the machine. Without it the client uses `/var/lib/cvmfs`.',
      example: '/scratch/cvmfs',
    },
    {
      key: 'cache_size',
      type: 'integer',
      minimum: MIN_CACHE_MB,
      maximum: 100_000_000,
      description:
        'Size of the cache in MB, for all repositories together. The disk should have a fifth more. Without it the client uses 4000.',
      example: '20000',
    },
    {
      key: 'extra_repositories',
      type: 'repositories',
      description: 'Repositories that the client does not know, with their server and their public key in base64.',
      example: 'repo.example.org|stratum1.example.org|LS0tLS1CRUdJTi...',
    },
  ],
}

interface CvmfsSettings {
  readonly repositories: readonly string[]
  readonly hasUnlisted: boolean
  readonly proxy: string | undefined
  readonly cacheDir: string | undefined
  /** In MB. */
  readonly cacheSize: number | undefined
  readonly extraRepositories: readonly ExtraRepository[]
}

/** `[cvmfs]`; also without a section, for a single machine with all repositories of the client. */
export const cvmfsPlugin = defineContextPlugin<CvmfsSettings>({
  name: 'cvmfs',
  section: 'cvmfs',
  title: 'CernVM-FS client',
  schema,
  decode(section) {
    const find = optionFinder(section, schema)
    const problems = createProblemList()
    const repositories = readRepositories(find('repositories'), problems)
    const unlisted = find('unlisted')
    const hasUnlisted = parseBoolean(unlisted?.value ?? '') ?? true
    if (unlisted !== undefined && !hasUnlisted && repositories.length === 0) {
      const hint = 'Name those that may be used in "repositories".'
      problems.add('invalid-value', unlisted.valueSpan, 'Nothing is listed, so nothing could be used', hint)
    }
    checkProxy(find('proxy'), problems)
    const dir = find('cache_dir')
    if (dir !== undefined && dir.value !== '' && !isSafePath(dir.value)) {
      problems.add('invalid-value', dir.valueSpan, 'This is not an absolute path without blanks and ".."')
    }
    const settings: CvmfsSettings = {
      repositories,
      hasUnlisted,
      proxy: find('proxy')?.value || undefined,
      cacheDir: dir?.value || undefined,
      cacheSize: parseInteger(find('cache_size')?.value ?? ''),
      extraRepositories: readExtraRepositories(find('extra_repositories'), problems),
    }
    return { settings, diagnostics: problems.all() }
  },
  plan: ({ settings }) => planCvmfs(settings),
})

/**
 * Each proxy by itself: with a mistyped one the client would fail over for ever. None has a password in its address, since
 * everybody on the machine can read the file.
 */
function checkProxy(option: Option | undefined, problems: ProblemList): void {
  if (option === undefined || option.value === '') return
  for (const { 0: proxy, index } of option.value.matchAll(/[^|;]+/g)) {
    const host = /^https?:\/\/([^\s@/]+)\/?$/.exec(proxy.trim())?.[1]
    if (/^(?:DIRECT|auto)$/.test(proxy.trim()) || (host !== undefined && isHostAndPort(host))) continue
    const span = spanWithin(option.valueSpan, option.value, index, proxy.length)
    problems.add('invalid-value', span, 'This is no proxy', 'Write http://HOST:PORT, DIRECT or auto.')
  }
}

function planCvmfs(settings: CvmfsSettings): readonly Resource[] {
  const { repositories, hasUnlisted, proxy, cacheDir, cacheSize, extraRepositories } = settings
  const origin = { plugin: 'cvmfs' }
  const edits = [
    shellAssignment('CVMFS_REPOSITORIES', repositories.join(',')),
    shellAssignment('CVMFS_STRICT_MOUNT', hasUnlisted ? undefined : 'yes'),
    // The client asks for one of the two.
    shellAssignment('CVMFS_HTTP_PROXY', proxy),
    shellAssignment('CVMFS_CLIENT_PROFILE', proxy === undefined ? 'single' : undefined),
    shellAssignment('CVMFS_CACHE_BASE', cacheDir),
    shellAssignment('CVMFS_QUOTA_LIMIT', cacheSize?.toString()),
  ]
  const extra = planExtraRepositories(extraRepositories, 'cvmfs')
  return [
    { kind: 'edit', path: CONFIG, edits, whenMissing: 'create', mode: 0o644, origin },
    ...extra,
    {
      kind: 'command',
      name: 'cvmfs-setup',
      // Mounts below /cvmfs are made by autofs, which this tells of them.
      argv: ['cvmfs_config', 'setup', 'nostart'],
      completion: { oncePer: 'context' },
      timeoutSeconds: SETUP_TIMEOUT_SECONDS,
      onFailure: 'continue',
      origin,
    },
    { kind: 'service', unit: 'autofs', restartOn: [CONFIG, ...extra.flatMap(pathOf)], origin },
  ]
}

function pathOf(resource: Resource): readonly string[] {
  return 'path' in resource ? [resource.path] : []
}
