import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { arch } from 'node:os'
import { fileURLToPath } from 'node:url'
import { DOCUMENTS } from './debootstrap.ts'

/** What a Debian tree for the tests consists of. */
export interface TreeRecipe {
  readonly name: string
  /** Name of a Debian release. @default the host's release */
  readonly release?: string
  /** Parts of that release's archive in addition to `main`. */
  readonly components?: readonly string[]
  /** Debian packages in addition to the required ones. */
  readonly packages: readonly string[]
  /** Programs that Debian does not have. */
  readonly conda?: CondaPrograms
  /** Paths to exclude because nothing reads them. */
  readonly leaveOut: readonly string[]
  readonly directories: readonly string[]
  readonly files: readonly FixtureFile[]
  readonly systemGroups: readonly string[]
  /** Service accounts, each with a group of the same name. */
  readonly systemUsers: readonly string[]
}

/** Programs from conda-forge, installed in a separate folder. */
export interface CondaPrograms {
  /** Absolute path in the tree. */
  readonly folder: string
  /** Package names with pinned versions. */
  readonly packages: readonly string[]
  /** Symlink targets by link path, so that other programs can find them. */
  readonly links: Readonly<Record<string, string>>
}

/** A file to add to the tree after Debian is installed. */
export interface FixtureFile {
  readonly path: string
  /** Name below `fixtures/`. */
  readonly fixture: string
  readonly mode: number
}

/**
 * A minimal Debian with what the public contexts expect from an image: CernVM-FS, Apptainer, the `wheel` and `docker`
 * groups, the EOS daemon, a display manager's configuration, and the Slurm services. The large programs are stubs,
 * because the tests check only what the agent writes for them. ssh, systemd and the account tools are real.
 */
export const MINIMAL: TreeRecipe = {
  name: 'minimal',
  packages: ['systemd', 'procps', 'openssh-server'],
  leaveOut: DOCUMENTS,
  directories: ['/cvmfs', '/etc/cvmfs/config.d', '/etc/cvmfs/keys', '/etc/cernvm', '/etc/sysconfig'],
  files: [
    { path: '/usr/lib/systemd/system/eosd.service', fixture: 'eosd.service', mode: 0o644 },
    { path: '/usr/lib/systemd/system/docker.service', fixture: 'docker.service', mode: 0o644 },
    { path: '/usr/lib/systemd/system/squid.service', fixture: 'squid.service', mode: 0o644 },
    ...['munge', 'slurmctld', 'slurmd'].map((name) => {
      return { path: `/usr/lib/systemd/system/${name}.service`, fixture: 'slurm.service', mode: 0o644 }
    }),
    { path: '/etc/squid/squid.conf', fixture: 'squid.conf', mode: 0o644 },
    { path: '/usr/sbin/squid', fixture: 'squid.sh', mode: 0o755 },
    { path: '/etc/lxdm/lxdm.conf', fixture: 'lxdm.conf', mode: 0o644 },
    { path: '/usr/bin/cvmfs_config', fixture: 'cvmfs_config.sh', mode: 0o755 },
    { path: '/usr/lib/systemd/system/autofs.service', fixture: 'autofs.service', mode: 0o644 },
    { path: '/etc/apptainer/apptainer.conf', fixture: 'apptainer.conf', mode: 0o644 },
  ],
  systemGroups: ['wheel', 'docker'],
  systemUsers: ['munge', 'slurm'],
}

/** Adds Debian's cloud-init, for the benchmark comparison. */
export const WITH_CLOUD_INIT: TreeRecipe = {
  ...MINIMAL,
  name: 'cloud-init',
  packages: [...MINIMAL.packages, 'cloud-init'],
}

/** Adds HTCondor, which is available from Debian 13, and what `muster run` finds on a cloud image. */
export const WITH_HTCONDOR: TreeRecipe = {
  ...MINIMAL,
  name: 'htcondor',
  release: 'trixie',
  packages: [...MINIMAL.packages, 'condor', 'rsync', 'python3', 'curl', 'ca-certificates', 'bzip2'],
}

/** Adds HTCondor, the real Apptainer, and a static shell that runs in any container. */
export const WITH_APPTAINER: TreeRecipe = {
  ...WITH_HTCONDOR,
  name: 'apptainer',
  packages: [...WITH_HTCONDOR.packages, 'busybox-static'],
  conda: {
    folder: '/opt/apptainer',
    packages: ['apptainer=1.4.5'],
    links: {
      '/etc/apptainer': '../opt/apptainer/etc/apptainer',
      '/usr/bin/apptainer': '../../opt/apptainer/bin/apptainer',
      '/usr/bin/singularity': '../../opt/apptainer/bin/apptainer',
    },
  },
  files: MINIMAL.files.filter(({ path }) => !path.includes('apptainer')),
}

/** Replaces most stubs with Debian's real services. */
export const WITH_SERVICES: TreeRecipe = {
  ...MINIMAL,
  name: 'services',
  packages: [...MINIMAL.packages, 'squid', 'sudo'],
  files: MINIMAL.files.filter(({ path }) => !path.includes('squid')),
}

const NO_FIXTURES = { leaveOut: DOCUMENTS, directories: [], files: [], systemGroups: [], systemUsers: [] }

/** Incus 6 from Debian 13. It has a tree of its own so that it shares no libraries with the host's LXD. */
export const INCUS: TreeRecipe = {
  ...NO_FIXTURES,
  name: 'incus',
  release: 'trixie',
  packages: ['incus-base', 'incus-client', 'dnsmasq-base', 'nftables', 'iproute2', 'xz-utils'],
}

/** moto, an independent implementation of the EC2 API, and the AWS CLI. */
export const MOTO: TreeRecipe = {
  ...NO_FIXTURES,
  name: 'moto',
  packages: ['iproute2', 'awscli'],
  conda: { folder: '/opt/moto', packages: ['moto=5.1.22', 'flask', 'flask-cors'], links: {} },
}

/** VirtualBox, which only Debian unstable has. Without its kernel module, it does everything but start VMs. */
export const VIRTUALBOX: TreeRecipe = {
  ...NO_FIXTURES,
  name: 'virtualbox',
  release: 'sid',
  components: ['contrib'],
  // The module's source satisfies the dependency on the module without compiling it.
  packages: ['virtualbox', 'virtualbox-source', 'systemd-standalone-sysusers'],
}

/** An XRootD server and a Kerberos KDC, with their clients. */
export const XROOTD: TreeRecipe = {
  ...NO_FIXTURES,
  name: 'xrootd',
  release: 'trixie',
  packages: [
    'xrootd-server',
    'xrootd-client',
    'krb5-kdc',
    'krb5-admin-server',
    'openssl',
    'busybox-static',
    'iproute2',
  ],
}

const FOR_NODE = ['libatomic1', 'ca-certificates']

/** Nothing but what Node.js needs, by Debian version. Debian's own Node.js is too old. */
export const ONLY_NODE: Readonly<Record<string, TreeRecipe>> = {
  12: { ...NO_FIXTURES, name: 'node-bookworm', release: 'bookworm', packages: FOR_NODE },
  13: { ...NO_FIXTURES, name: 'node-trixie', release: 'trixie', packages: FOR_NODE },
}

/** The recipes that are built ahead, in the order in which a test run needs them. */
export const RECIPES: readonly TreeRecipe[] = [MINIMAL, WITH_HTCONDOR, WITH_SERVICES, WITH_CLOUD_INIT, WITH_APPTAINER]

/** The recipes that only one test needs, and builds when it runs. */
export const ON_DEMAND_RECIPES: readonly TreeRecipe[] = [INCUS, MOTO, VIRTUALBOX, XROOTD, ...Object.values(ONLY_NODE)]

/** Text of a fixture. */
export function readFixture(name: string): Buffer {
  return readFileSync(fileURLToPath(new URL(`./fixtures/${name}`, import.meta.url)))
}

/** Cache key of a recipe's tree on this architecture. It changes when the recipe or a fixture changes. */
export function recipeDigest(recipe: TreeRecipe): string {
  const hash = createHash('sha256').update(JSON.stringify([LAYOUT, arch(), recipe]))
  for (const { fixture } of recipe.files) hash.update(readFixture(fixture))
  return hash.digest('hex').slice(0, 16)
}

/** Increment this when a change to the builder affects its output. */
const LAYOUT = 1
