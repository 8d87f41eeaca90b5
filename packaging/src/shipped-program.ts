import { BuildError } from './build-error.ts'

/** A program that is shipped as one file. */
export interface ShippedProgram {
  readonly name: 'muster-agent' | 'muster-cloud-agent' | 'muster' | 'muster-coordinator'
  /** Entry file, relative to the checkout root. */
  readonly entry: string
  /** Manifest that its version is read from. */
  readonly manifest: string
  /** Folders and files to embed, relative to the checkout root. These paths are also the asset keys. */
  readonly assets: readonly string[]
  /** Whether it reads assets by path, which requires unpacking them to a temporary folder on each start. */
  readonly unpacksAssets: boolean
  /** Whether the VM agent's delta is attached to it, so that it can serve it to new machines. */
  readonly carriesAgent?: true
  /** Dynamic imports that a normal start needs. They are inlined, and all others become chunks; see `split-bundle.ts`. */
  readonly startsWith: readonly string[]
  /** Whether its chunks get a code cache too. That pays for a program whose commands are all chunks, and adds 3 MB. */
  readonly cachesChunks?: true
  /** Other programs that it runs, as Debian and RPM distributions name their packages. */
  readonly depends?: { readonly debian: readonly string[]; readonly rpm: readonly string[] }
  /** Embedded V8 flags. */
  readonly flags: readonly string[]
  /** Maximum size of the executable, in bytes. */
  readonly maxBytes: number
  readonly summary: string
}

const MB = 1_000_000
/** Highest glibc version that a program may require. It is Node's own requirement, met by Debian 10 and EL 8. */
export const OLDEST_GLIBC = '2.28'

/**
 * The agent is mostly idle and shares its machine with real workloads, so these flags trade speed for memory: no JIT,
 * and early garbage collection. An idle member saves 25 MiB after half an hour, for 5% more CPU time.
 */
const FLAGS_OF_AGENT = [
  '--max-semi-space-size=1',
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  '--memory-saver-mode',
] as const

/** All shipped programs. */
export const SHIPPED_PROGRAMS: readonly ShippedProgram[] = [
  {
    name: 'muster-agent',
    entry: 'vm-agent/src/main.ts',
    manifest: 'vm-agent/package.json',
    // Files that it installs on a machine; see image-hooks/src/shipped-files.ts.
    assets: ['image-hooks/files'],
    unpacksAssets: false,
    startsWith: ['vm-agent/src/commands/run.ts'],
    flags: FLAGS_OF_AGENT,
    maxBytes: 128 * MB,
    summary: 'Agent that configures a virtual machine from its context',
  },
  {
    name: 'muster-cloud-agent',
    entry: 'cloud-agent/src/main.ts',
    manifest: 'cloud-agent/package.json',
    // The units that it installs on a gateway; see cloud-agent/src/gateway/install-gateway.ts.
    assets: [
      'packaging/files/muster-cloud-agent/usr/lib/systemd/system',
      'packaging/files/muster-coordinator/usr/lib/systemd/system',
    ],
    unpacksAssets: false,
    carriesAgent: true,
    // Only one driver is used at a time, and the EC2 driver is as large as everything else combined.
    startsWith: ['cloud-agent/src/agent/run-agent.ts'],
    flags: ['--max-semi-space-size=1', '--memory-saver-mode'],
    maxBytes: 132 * MB,
    summary: 'Agent that manages cluster machines in one cloud account',
  },
  {
    name: 'muster',
    entry: 'cli/src/main.ts',
    manifest: 'cli/package.json',
    // Built-in templates; see cli/src/files/templates.ts.
    assets: ['contexts/library', 'clusters/library', 'jobs/python'],
    unpacksAssets: false,
    // Inlining the commands would start them faster, but cost `vm listen` 9 MB all day.
    startsWith: [],
    cachesChunks: true,
    depends: { debian: ['openssh-client', 'rsync'], rpm: ['openssh-clients', 'rsync'] },
    flags: [],
    maxBytes: 132 * MB,
    summary: 'CLI for managing contexts, machines and clusters',
  },
  {
    name: 'muster-coordinator',
    entry: 'coordinator/src/main.ts',
    manifest: 'coordinator/package.json',
    assets: [
      'coordinator/web/dist',
      // For its market; see coordinator/src/market/built-in-texts.ts.
      'contexts/library',
      'clusters/library',
      'node_modules/@fastify/swagger-ui/static',
    ],
    unpacksAssets: true,
    // A coordinator without clusters never loads libp2p.
    startsWith: ['coordinator/src/serve.ts'],
    // Otherwise the young generation grows by 20 MiB during startup and never shrinks while idle.
    flags: ['--max-semi-space-size=4'],
    maxBytes: 142 * MB,
    summary: 'Coordinator and web UI',
  },
]

/** Finds a shipped program by name. */
export function shippedProgram(name: string): ShippedProgram {
  const program = SHIPPED_PROGRAMS.find((candidate) => candidate.name === name)
  if (program === undefined)
    throw new BuildError(`${name} is not a shipped program`, 'See packaging/src/shipped-program.ts.')
  return program
}
