import type { Resource } from '../resources/resource.ts'
import { shellAssignment } from '../resources/shell-assignment.ts'
import { optionFinder, parseBoolean, parseInteger } from '../sections/option-values.ts'
import type { PluginSchema } from '../sections/schema.ts'
import { createProblemList, type ProblemList } from '../userdata/diagnostics/problem.ts'
import type { Option } from '../userdata/ini/ini.ts'
import { spanWithin } from '../userdata/text.ts'
import {
  type ExtraRepository,
  planExtraRepositories,
  readExtraRepositories,
  readRepositories,
} from './cernvm/repositories.ts'
import { isHostAndPort, isSafePath } from './names.ts'
import { defineContextPlugin } from './plugin.ts'

/** Local configuration file. The client reads it after its own files and never overwrites it. */
const CONFIG = '/etc/cvmfs/default.local'
/** Minimum cache size. The client evicts down to half its quota, so a smaller cache would be useless. */
const MIN_CACHE_MB = 1000
/** Timeout for `cvmfs_config setup`, which creates accounts and files. */
const SETUP_TIMEOUT_SECONDS = 120

const schema: PluginSchema = {
  description:
    'Configures the CernVM-FS client, which mounts software under /cvmfs on first use. Requires client version 2.11 or newer.',
  purpose: 'software',
  keys: [
    {
      key: 'repositories',
      type: 'list',
      description: 'Repositories to use, by short or full name. Other repositories also work unless `unlisted` is off.',
      example: 'atlas,atlas-condb,grid,sft',
    },
    {
      key: 'unlisted',
      type: 'boolean',
      default: 'on',
      description: 'Whether repositories that are not listed can be used.',
      example: 'on',
    },
    {
      key: 'proxy',
      type: 'text',
      description:
        'HTTP proxies. Separate load-balanced proxies with `|` and fallback groups with `;`. DIRECT means no proxy, and `auto` discovers one on the network. By default, the client tries to discover a proxy and connects directly if there is none, which suits single machines. Many machines at one site need a cache: see `[squid]`.',
      example: 'http://squid1.example.org:3128|http://squid2.example.org:3128;DIRECT',
    },
    {
      key: 'cache_dir',
      type: 'text',
      description: "Cache directory, on a local disk. The client's default is `/var/lib/cvmfs`.",
      example: '/scratch/cvmfs',
    },
    {
      key: 'cache_size',
      type: 'integer',
      minimum: MIN_CACHE_MB,
      maximum: 100_000_000,
      description:
        "Cache size in MB, shared by all repositories. Allow 20% more disk space. The client's default is 4000.",
      example: '20000',
    },
    {
      key: 'extra_repositories',
      type: 'repositories',
      description:
        'Repositories that the client has no configuration for, each with its server and its base64-encoded public key.',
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

/** The `[cvmfs]` plugin. Without a section, it configures a single machine with access to all repositories. */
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
      const hint = 'List the allowed repositories in "repositories".'
      problems.add('invalid-value', unlisted.valueSpan, 'No repositories are listed, so none could be used', hint)
    }
    checkProxy(find('proxy'), problems)
    const dir = find('cache_dir')
    if (dir !== undefined && dir.value !== '' && !isSafePath(dir.value)) {
      problems.add('invalid-value', dir.valueSpan, 'This must be an absolute path without spaces or ".."')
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
 * Validates each proxy, because a mistyped one makes the client fail over forever. Passwords in URLs are rejected,
 * since the file is world-readable.
 */
function checkProxy(option: Option | undefined, problems: ProblemList): void {
  if (option === undefined || option.value === '') return
  for (const { 0: proxy, index } of option.value.matchAll(/[^|;]+/g)) {
    const host = /^https?:\/\/([^\s@/]+)\/?$/.exec(proxy.trim())?.[1]
    if (/^(?:DIRECT|auto)$/.test(proxy.trim()) || (host !== undefined && isHostAndPort(host))) continue
    const span = spanWithin(option.valueSpan, option.value, index, proxy.length)
    problems.add('invalid-value', span, 'This is not a valid proxy', 'Write http://HOST:PORT, DIRECT or auto.')
  }
}

function planCvmfs(settings: CvmfsSettings): readonly Resource[] {
  const { repositories, hasUnlisted, proxy, cacheDir, cacheSize, extraRepositories } = settings
  const origin = { plugin: 'cvmfs' }
  const edits = [
    shellAssignment('CVMFS_REPOSITORIES', repositories.join(',')),
    shellAssignment('CVMFS_STRICT_MOUNT', hasUnlisted ? undefined : 'yes'),
    // The client requires one of the next two.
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
      // Registers /cvmfs with autofs, which mounts the repositories.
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
