import { basename, dirname } from 'node:path'

/** A system test that needs an environment of its own, such as a real cloud, and so has its own runner. */
export interface Suite {
  readonly name: string
  /** The runner, relative to the project root, and its fixed arguments. */
  readonly command: readonly [script: string, ...args: string[]]
  readonly summary: string
}

export const SUITES: readonly Suite[] = [
  {
    name: 'cluster',
    command: ['tests/cluster/main.ts', 'cluster'],
    summary: 'a Slurm cluster on two LXD clouds runs jobs while its owner changes it',
  },
  {
    name: 'pages',
    command: ['tests/cluster/main.ts', 'pages'],
    summary: 'in Chromium, from the market to a Slurm cluster on LXD that grows, breaks and sends a mail',
  },
  {
    name: 'restore',
    command: ['tests/cluster/main.ts', 'restore'],
    summary:
      'a home on LXD is backed up to S3, restored there and in another cloud, and outlives its head and its cluster',
  },
  {
    name: 'autonomy',
    command: ['tests/cluster/main.ts', 'autonomy'],
    summary: 'the ready-made cluster scales, heals, overflows and migrates without a coordinator',
  },
  {
    name: 'outages',
    command: ['tests/cluster/main.ts', 'outages'],
    summary: 'the same clouds: NAT is reported and stops launches, and a powered-off head keeps its files',
  },
  {
    name: 'launches',
    command: ['tests/cluster/main.ts', 'launches'],
    summary: 'the same clouds: a stock machine reports why it cannot get the VM agent, and then recovers',
  },
  {
    name: 'openstack',
    command: ['tests/clouds/openstack/main.ts'],
    summary: 'the driver and a cluster on a real OpenStack',
  },
  {
    name: 'openstack-boot',
    command: ['tests/clouds/openstack/main.ts', '--boot'],
    summary: 'the acceptance test, shelving and a lost worker on an OpenStack that boots emulated machines (two hours)',
  },
  {
    name: 'postgres',
    command: ['tests/run/test.ts', 'system', '--project', 'system-postgres'],
    summary: "the coordinator's route tests on PostgreSQL",
  },
  { name: 'vm', command: ['tests/vm/main.ts'], summary: 'virtual machines under QEMU' },
]

/** Test files that only the runners in `SUITES` may start. */
export const OWN_RUNNER_FILES = ['tests/cluster/*.test.ts', 'tests/clouds/openstack/**/*.test.ts']

/** What `npm run test:system` runs. */
export interface Selection {
  readonly files: readonly string[]
  /** The options for vitest or for the one suite, with which it may run only some of its tests. */
  readonly options: readonly string[]
  readonly suites: readonly Suite[]
}

/**
 * Resolves the arguments of `npm run test:system`. Without a name, everything is selected. Arguments after the name of
 * a suite go to its runner; otherwise the first option and everything after it go to vitest.
 *
 * @param files - the `*.system.test.ts` files that vitest runs, relative to the project root
 */
export function selectSystemTests(
  args: readonly string[],
  files: readonly string[],
): Selection | { readonly unknownName: string } {
  const suite = SUITES.find(({ name }) => name === args[0])
  const isList = SUITES.some(({ name }) => name === args[1]) || files.some((file) => testName(file) === args[1])
  if (suite !== undefined && !isList)
    return { files: [], options: args.slice(1), suites: [{ ...suite, command: [...suite.command, ...args.slice(1)] }] }

  const firstOption = args.findIndex((arg) => arg.startsWith('-'))
  const names = firstOption === -1 ? args : args.slice(0, firstOption)
  const options = args.slice(names.length)
  if (names.length === 0) return { files, options, suites: SUITES }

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

/** A file's name without its suffix: `tour` for `tests/demo/tour.system.test.ts`. */
export function testName(file: string): string {
  return basename(file, '.system.test.ts')
}

/** A file is selected by its name, by any of its folders, or by a path such as `accounts/sharing`. */
function hasName(file: string, name: string): boolean {
  return file === name || `/${dirname(file)}/${testName(file)}/`.includes(`/${name.replace(/\/$/, '')}/`)
}
