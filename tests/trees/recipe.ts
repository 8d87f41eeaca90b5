import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { arch } from 'node:os'
import { fileURLToPath } from 'node:url'
import { DOCUMENTS } from './debootstrap.ts'

/** What a Debian tree for the tests consists of. */
export interface TreeRecipe {
  readonly name: string
  /** Name of a Debian release. @default that of this machine */
  readonly release?: string
  /** Debian packages above the required ones. */
  readonly packages: readonly string[]
  /** Programs that Debian does not have. */
  readonly conda?: CondaPrograms
  /** Debian's paths that are left out, since nothing reads them. */
  readonly leaveOut: readonly string[]
  readonly directories: readonly string[]
  readonly files: readonly FixtureFile[]
  readonly systemGroups: readonly string[]
  /** Accounts of programs, each with a group of its name. */
  readonly systemUsers: readonly string[]
}

/** Programs of conda-forge, in a folder of their own. */
export interface CondaPrograms {
  /** Absolute path in the tree. */
  readonly folder: string
  /** Each with its version. */
  readonly packages: readonly string[]
  /** Links by which others find them, by path. */
  readonly links: Readonly<Record<string, string>>
}

/** A file laid into the tree on top of Debian's. */
export interface FixtureFile {
  readonly path: string
  /** Name below `fixtures/`. */
  readonly fixture: string
  readonly mode: number
}

/**
 * A minimal Debian with what an image for the public contexts brings: CernVM-FS, Apptainer, the groups `wheel` and
 * `docker`, the EOS daemon, a display manager's configuration, and the services of Slurm. The big programs are stand-ins,
 * since what the tests look at is what the agent writes for them; ssh, systemd and the account tools are Debian's own.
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

/** The same with Debian's cloud-init, for the comparison of the benchmark. */
export const WITH_CLOUD_INIT: TreeRecipe = {
  ...MINIMAL,
  name: 'cloud-init',
  packages: [...MINIMAL.packages, 'cloud-init'],
}

/** The same with HTCondor, which Debian has since its release 13. */
export const WITH_HTCONDOR: TreeRecipe = {
  ...MINIMAL,
  name: 'htcondor',
  release: 'trixie',
  packages: [...MINIMAL.packages, 'condor'],
}

/** The same with HTCondor, Apptainer in place of its stand-in, and a shell that runs in any container. */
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

/** The same with Debian's own services in place of most stand-ins. */
export const WITH_SERVICES: TreeRecipe = {
  ...MINIMAL,
  name: 'services',
  packages: [...MINIMAL.packages, 'squid', 'sudo', 'jupyter-notebook'],
  files: MINIMAL.files.filter(({ path }) => !path.includes('squid')),
}

/** All of them, in the order in which a run of the tests comes to need them. */
export const RECIPES: readonly TreeRecipe[] = [MINIMAL, WITH_HTCONDOR, WITH_SERVICES, WITH_CLOUD_INIT, WITH_APPTAINER]

/** Text of a fixture. */
export function readFixture(name: string): Buffer {
  return readFileSync(fileURLToPath(new URL(`./fixtures/${name}`, import.meta.url)))
}

/** Identity of what a recipe makes on this kind of machine: a changed recipe or fixture makes a new tree. */
export function recipeDigest(recipe: TreeRecipe): string {
  const hash = createHash('sha256').update(JSON.stringify([LAYOUT, arch(), recipe]))
  for (const { fixture } of recipe.files) hash.update(readFixture(fixture))
  return hash.digest('hex').slice(0, 16)
}

/** Raised when the builder itself changes what comes out. */
const LAYOUT = 1
