import { basename, dirname } from 'node:path'
import type { Variant } from './variant.ts'

/** A system test that needs an environment of its own, such as a real cloud, and so has its own runner. */
export interface Suite {
  readonly name: string
  /** The runner, relative to the project root, and its fixed arguments. */
  readonly command: readonly [script: string, ...args: string[]]
  readonly summary: string
  readonly variant?: Variant
  /** Whether names after it select its own parts, even if a test file elsewhere has the same name. */
  readonly hasParts?: boolean
}

/** The command that runs system test files with vitest. */
export const RUN_FILES = ['tests/run/test.ts', 'system', '--project', 'system'] as const

/** @param paths - of the files that have the variant, within `tests` and without their suffix */
function defineVariant(variant: Variant, summary: string, paths: readonly string[]): Suite {
  const files = paths.map((path) => `tests/${path}.system.test.ts`)
  return { name: variant, variant, summary, command: [...RUN_FILES, ...files] }
}

export const SUITES: readonly Suite[] = [
  {
    name: 'openstack',
    command: ['tests/clouds/openstack/main.ts'],
    summary: 'the driver and a cluster on a real OpenStack',
    hasParts: true,
  },
  {
    name: 'openstack-boot',
    command: ['tests/clouds/openstack/main.ts', '--boot'],
    summary:
      'the acceptance test, shelving and a lost worker on an OpenStack that boots emulated machines (three hours)',
    hasParts: true,
  },
  {
    name: 'postgres',
    command: ['tests/run/test.ts', 'system', '--project', 'system-postgres'],
    summary: "the coordinator's route tests on PostgreSQL",
  },
  { name: 'vm', command: ['tests/vm/main.ts'], summary: 'virtual machines under QEMU', hasParts: true },
  defineVariant('debian-12', 'the contexts on Debian 12 instead of 13', [
    'slurm/clients',
    'slurm/gpus',
    'slurm/group',
    'stock-images/cloud-config',
    'stock-images/first-boot',
    'stock-images/market',
    'stock-images/packages-apt',
  ]),
  defineVariant('on-htcondor', 'muster run on HTCondor instead of Slurm', ['slurm/run', 'slurm/sweeps']),
  defineVariant('bare-workstation', 'a workstation that must first download its packages and its base image', [
    'nspawn/workstation',
  ]),
  defineVariant('firewalld', 'working-day with firewalld and Docker instead of ufw', ['up/working-day']),
  defineVariant('long-year', 'year with every operation', ['up/year/year']),
  defineVariant('native-network', "real-kernel without WireGuard, and with a site's share", [
    'real-kernel/real-kernel',
  ]),
]

/** What the suite, without the release tier, may take on two idle cores with warm caches. */
export const BUDGET_MS = 3_600_000

/** The release tier, as names of suites and paths of files. Everything else is in the suite. */
export const RELEASE_TIER = [
  // OpenStack and emulated machines.
  'openstack',
  'openstack-boot',
  'vm',
  'tests/appliance/',
  'tests/packaging/install',
  'tests/hypervisors/',
  'tests/own-computer/',
  'tests/real-kernel/',
  // Second configurations of what the suite covers.
  'debian-12',
  'on-htcondor',
  'bare-workstation',
  'tests/stock-images/packages-dnf',
  'firewalld',
  'native-network',
  'postgres',
  'tests/clouds/drivers/incus',
  'tests/lhc/htcondor-lhc',
  'tests/up/restricted-incus',
  // What the suite runs only briefly.
  'long-year',
]

/** These emulate several machines or time their probes, and miss their timeouts if they have to share the processors. */
export const ALONE = ['native-network', 'openstack-boot', 'tests/real-kernel/', 'tests/rig/mesh-rig']

/** The suite's tests that boot whole clusters or stock images, in the order in which they start. */
const CLUSTERS = [
  'tests/up/working-day',
  'tests/up/upgrade',
  'tests/up/server',
  'tests/up/year/',
  'tests/htcondor/remote-pool',
  'tests/lhc/',
  'tests/stock-images/',
]

/** The files that take many minutes, and so start first. */
export const LONGEST = [
  'tests/appliance/',
  'tests/real-kernel/',
  ...CLUSTERS,
  'tests/slurm/',
  'tests/up/',
  'tests/real-work/',
  'tests/demo/',
]

/** Whether an entry of the lists above covers a suite or a file. */
export function covers(entry: string, name: string): boolean {
  return entry.includes('/') ? name.startsWith(entry) : name === entry
}

/** Whether a suite or a file runs only before a release, or by name. */
export function isInReleaseTier(name: string): boolean {
  return RELEASE_TIER.some((entry) => covers(entry, name))
}

/** Whether a suite or a file runs in the lanes of the clusters. Everything in the release tier is as demanding. */
export function isCluster(name: string): boolean {
  return isInReleaseTier(name) || CLUSTERS.some((entry) => covers(entry, name))
}

/** Whether a suite or a file needs the whole machine. */
export function runsAlone(name: string): boolean {
  return ALONE.some((entry) => covers(entry, name))
}

/** A test file with a lower rank starts earlier. */
export function startRank(file: string): number {
  const rank = file.endsWith('.system.test.ts') ? LONGEST.findIndex((entry) => covers(entry, file)) : -1
  return rank === -1 ? LONGEST.length : rank
}

/** Test files that only the runners in `SUITES` may start. */
export const OWN_RUNNER_FILES = ['tests/clouds/openstack/**/*.test.ts']

/** What `npm run test:system` runs. */
export interface Selection {
  readonly files: readonly string[]
  /** The options for vitest or for the one suite, with which it may run only some of its tests. */
  readonly options: readonly string[]
  readonly suites: readonly Suite[]
}

/**
 * Resolves the arguments of `npm run test:system`. Without a name, one whole tier is selected. Arguments after the name of
 * a suite go to its runner; otherwise the first option and everything after it go to vitest.
 *
 * @param files - the `*.system.test.ts` files that vitest runs, relative to the project root
 */
export function selectSystemTests(
  args: readonly string[],
  files: readonly string[],
  tier: 'suite' | 'release' = 'suite',
): Selection | { readonly unknownName: string } {
  const suite = SUITES.find(({ name }) => name === args[0])
  const isFileNext = !suite?.hasParts && files.some((file) => testName(file) === args[1])
  const isList = isFileNext || SUITES.some(({ name }) => name === args[1])
  if (suite !== undefined && !isList)
    return { files: [], options: args.slice(1), suites: [{ ...suite, command: [...suite.command, ...args.slice(1)] }] }

  const firstOption = args.findIndex((arg) => arg.startsWith('-'))
  const names = firstOption === -1 ? args : args.slice(0, firstOption)
  const options = args.slice(names.length)
  if (names.length === 0)
    return narrow({ files, options, suites: SUITES }, (name) => isInReleaseTier(name) === (tier === 'release'))

  const suites = SUITES.filter(({ name }) => names.includes(name))
  const others = names.filter((name) => !suites.some((selected) => selected.name === name))
  const unknownName = others.find((name) => !files.some((file) => hasName(file, name)))
  if (unknownName !== undefined) return { unknownName }

  return { files: files.filter((file) => others.some((name) => hasName(file, name))), options, suites }
}

/** Lists the names under which a selection's results are recorded. */
export function listNames({ files, suites }: Selection): readonly string[] {
  return [...files, ...suites.map(({ name }) => name)]
}

/** Keeps those files and suites that pass a test. */
export function narrow(selection: Selection, isKept: (name: string, index: number) => boolean): Selection {
  const { files, suites } = selection
  return { ...selection, files: files.filter(isKept), suites: suites.filter(({ name }, index) => isKept(name, index)) }
}

/** A file's name without its suffix: `demo` for `tests/demo/demo.system.test.ts`. */
export function testName(file: string): string {
  return basename(file, '.system.test.ts')
}

/** A file is selected by its name, by any of its folders, or by a path such as `accounts/sharing`. */
function hasName(file: string, name: string): boolean {
  return file === name || `/${dirname(file)}/${testName(file)}/`.includes(`/${name.replace(/\/$/, '')}/`)
}
