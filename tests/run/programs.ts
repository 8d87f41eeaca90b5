import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { accessSync, constants, existsSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { postgresProgramFolders } from '../postgres/program-folders.ts'

/** A program of the machine that some tests need, and the Debian package that has it. */
export interface NeededProgram {
  readonly program: string
  readonly debianPackage: string
  readonly neededFor: string
  /** Folders to look into besides the search path. */
  readonly folders?: () => readonly string[]
  /** The one folder that counts: another program of this name may be on the search path. */
  readonly onlyIn?: string
}

/** Everything beyond node and its packages that the tests of every day use. */
export const EVERYDAY_PROGRAMS: readonly NeededProgram[] = [
  { program: 'chromium-headless-shell', debianPackage: 'chromium-headless-shell', neededFor: 'tests of the pages' },
  { program: 'unshare', debianPackage: 'util-linux', neededFor: 'tests in namespaces of their own' },
  { program: 'setpriv', debianPackage: 'util-linux', neededFor: 'ending programs with the tests that started them' },
  { program: 'age', debianPackage: 'age', neededFor: 'opening sealed contexts with the age program' },
  { program: 'ip', debianPackage: 'iproute2', neededFor: 'tests over networks of their own, with faults' },
  { program: 'dig', debianPackage: 'bind9-dnsutils', neededFor: 'asking the DNS of the agent as people do' },
  { program: 'python3', debianPackage: 'python3', neededFor: 'the part handler, and downloads by the bootstrap' },
  { program: 'ps', debianPackage: 'procps', neededFor: 'looking at the processes of machines' },
  { program: 'xz', debianPackage: 'xz-utils', neededFor: 'tarballs of the executables' },
  { program: 'shellcheck', debianPackage: 'shellcheck', neededFor: 'reading scripts that are run in machines' },
  { program: 'zsh', debianPackage: 'zsh', neededFor: 'completing commands in the shells that people use' },
  { program: 'fish', debianPackage: 'fish', neededFor: 'completing commands in the shells that people use' },
  { program: 'busybox', debianPackage: 'busybox', neededFor: 'running the bootstrap with a small shell' },
  { program: 'curl', debianPackage: 'curl', neededFor: 'the bootstrap with each program that fetches' },
  { program: 'wget', debianPackage: 'wget', neededFor: 'the bootstrap with each program that fetches' },
  { program: 'strip', debianPackage: 'binutils', neededFor: 'building the executables, and what they need of glibc' },
  { program: 'setfiles', debianPackage: 'policycoreutils', neededFor: 'labelling images that have SELinux' },
  {
    program: 'initdb',
    debianPackage: 'postgresql',
    neededFor: 'the store on a PostgreSQL server',
    folders: postgresProgramFolders,
  },
]

/** Additional programs for system tests and images. They take a minute to install. */
const MACHINE_PROGRAMS: readonly NeededProgram[] = [
  { program: 'mmdebstrap', debianPackage: 'mmdebstrap', neededFor: 'tests that apply contexts to a Debian tree' },
  { program: 'nft', debianPackage: 'nftables', neededFor: 'tests over networks of their own, with faults' },
  { program: 'socat', debianPackage: 'socat', neededFor: 'slow links between networks, where the kernel has no netem' },
  { program: 'systemd-nspawn', debianPackage: 'systemd-container', neededFor: 'booting images in containers' },
  { program: 'systemd-analyze', debianPackage: 'systemd', neededFor: 'judging the units of an image' },
  { program: 'rpmbuild', debianPackage: 'rpm', neededFor: 'building RPM packages' },
  { program: 'lxd', debianPackage: 'lxd', neededFor: 'making machines in real clouds on this computer' },
  { program: 'dnsmasq', debianPackage: 'dnsmasq-base', neededFor: 'addresses for the machines of these clouds' },
  { program: 'munged', debianPackage: 'munge', neededFor: 'trying the ready contexts for Slurm' },
  { program: 'slurmctld', debianPackage: 'slurmctld', neededFor: 'trying the ready contexts for Slurm' },
  { program: 'slurmd', debianPackage: 'slurmd', neededFor: 'trying the ready contexts for Slurm' },
  { program: 'srun', debianPackage: 'slurm-client', neededFor: 'trying the ready contexts for Slurm' },
  { program: 'openssl', debianPackage: 'openssl', neededFor: 'certificates for the clients of these clouds' },
  {
    program: 'aws',
    debianPackage: 'awscli',
    neededFor: 'trying the played EC2 with the client of AWS',
    onlyIn: '/usr/bin',
  },
  {
    program: 'cs',
    debianPackage: 'python3-cs',
    neededFor: 'trying the played CloudStack with a client from elsewhere',
    onlyIn: '/usr/lib/python3/dist-packages',
  },
  {
    program: 'openstack',
    debianPackage: 'python3-openstackclient',
    neededFor: "trying the played OpenStack with OpenStack's own client",
    onlyIn: '/usr/bin',
  },
]

/** All of them. */
export const NEEDED_PROGRAMS: readonly NeededProgram[] = [...EVERYDAY_PROGRAMS, ...MACHINE_PROGRAMS]

/** Additional programs for `npm run test:system -- vm`. */
export const VM_PROGRAMS: readonly NeededProgram[] = [
  { program: 'qemu-system-x86_64', debianPackage: 'qemu-system-x86', neededFor: 'machines under QEMU' },
  { program: 'qemu-img', debianPackage: 'qemu-utils', neededFor: 'disks of machines on this computer' },
  { program: 'ssh', debianPackage: 'openssh-client', neededFor: 'logging in to them' },
  { program: 'grub-mkimage', debianPackage: 'grub-pc-bin', neededFor: 'disks that boot by themselves' },
  { program: 'xorriso', debianPackage: 'xorriso', neededFor: 'data for cloud-init in machines under QEMU' },
]

/** Whether a program is on the search path. */
export function hasProgram(program: string, searchPath: string): boolean {
  return searchPath.split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/**
 * Installs the Debian packages of programs that are missing, when that is possible here.
 *
 * @returns the programs that are missing still
 */
export async function installMissingPrograms(
  searchPath: string,
  report: (line: string) => void,
  needed: readonly NeededProgram[] = NEEDED_PROGRAMS,
): Promise<readonly NeededProgram[]> {
  const missing = needed.filter((one) => isMissing(one, searchPath))
  const canInstall = process.getuid?.() === 0 && hasProgram('apt-get', searchPath)
  if (missing.length === 0 || !canInstall) return missing
  const packages = missing.map(({ debianPackage }) => debianPackage)
  report(`Installing Debian packages: ${packages.join(' ')} …`)
  await apt(['update', '--quiet=2'])
  await withoutServices(() => apt(['install', '--yes', '--quiet=2', '--no-install-recommends', ...packages]))
  return missing.filter((one) => isMissing(one, searchPath))
}

function isMissing({ program, folders, onlyIn }: NeededProgram, searchPath: string): boolean {
  return !hasProgram(program, onlyIn ?? [searchPath, ...(folders?.() ?? [])].join(delimiter))
}

/** Debian starts the services that it installs, unless this program says no. The tests start their own. */
async function withoutServices(install: () => Promise<void>): Promise<void> {
  const policy = '/usr/sbin/policy-rc.d'
  if (existsSync(policy)) {
    await install()
    return
  }
  writeFileSync(policy, '#!/bin/sh\nexit 101\n', { mode: 0o755 })
  try {
    await install()
  } finally {
    rmSync(policy)
  }
}

async function apt(args: readonly string[]): Promise<void> {
  const child = spawn('apt-get', ['-o', 'Dpkg::Use-Pty=0', ...args], {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
  })
  await once(child, 'exit')
}
