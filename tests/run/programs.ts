import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { accessSync, constants, existsSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { postgresProgramFolders } from '../postgres/program-folders.ts'

/** A system program that some tests need, and the Debian package that provides it. */
export interface NeededProgram {
  readonly program: string
  readonly debianPackage: string
  readonly neededFor: string
  /** Folders to search in addition to PATH. */
  readonly folders?: () => readonly string[]
  /** The only folder to search, for when PATH may have a different program with the same name. */
  readonly onlyIn?: string
}

/** The system programs that `npm test` needs. */
export const EVERYDAY_PROGRAMS: readonly NeededProgram[] = [
  { program: 'chromium-headless-shell', debianPackage: 'chromium-headless-shell', neededFor: 'browser tests' },
  { program: 'unshare', debianPackage: 'util-linux', neededFor: 'tests in separate namespaces' },
  { program: 'setpriv', debianPackage: 'util-linux', neededFor: 'stopping programs when their tests exit' },
  { program: 'age', debianPackage: 'age', neededFor: 'opening sealed contexts with the age program' },
  { program: 'ip', debianPackage: 'iproute2', neededFor: 'tests with isolated networks and fault injection' },
  { program: 'dig', debianPackage: 'bind9-dnsutils', neededFor: "querying the agent's DNS server" },
  { program: 'python3', debianPackage: 'python3', neededFor: 'the part handler and bootstrap downloads' },
  { program: 'ps', debianPackage: 'procps', neededFor: 'inspecting the processes of machines' },
  { program: 'xz', debianPackage: 'xz-utils', neededFor: 'tarballs of the executables' },
  { program: 'shellcheck', debianPackage: 'shellcheck', neededFor: 'linting scripts that run on machines' },
  { program: 'promtool', debianPackage: 'prometheus', neededFor: 'checking the metrics and alert rules' },
  { program: 'qemu-system-aarch64', debianPackage: 'qemu-system-arm', neededFor: 'local VMs on arm64' },
  {
    program: 'qemu-efi-aarch64',
    debianPackage: 'qemu-efi-aarch64',
    neededFor: 'local VMs on arm64',
    onlyIn: '/usr/share',
  },
  { program: 'qemu-system-x86_64', debianPackage: 'qemu-system-x86', neededFor: 'machines under QEMU' },
  { program: 'qemu-img', debianPackage: 'qemu-utils', neededFor: 'disks for local VMs' },
  { program: 'sfdisk', debianPackage: 'fdisk', neededFor: 'partitioning disk images', folders: () => ['/usr/sbin'] },
  { program: 'ssh', debianPackage: 'openssh-client', neededFor: 'logging in to machines' },
  {
    program: 'sshd',
    debianPackage: 'openssh-server',
    neededFor: 'running jobs over ssh',
    folders: () => ['/usr/sbin'],
  },
  { program: 'socat', debianPackage: 'socat', neededFor: 'the bastion, and slow links between networks' },
  { program: 'zsh', debianPackage: 'zsh', neededFor: 'shell completion tests' },
  { program: 'fish', debianPackage: 'fish', neededFor: 'shell completion tests' },
  { program: 'busybox', debianPackage: 'busybox', neededFor: 'running the bootstrap in a minimal shell' },
  { program: 'curl', debianPackage: 'curl', neededFor: 'testing the bootstrap with each download tool' },
  { program: 'openssl', debianPackage: 'openssl', neededFor: 'checksums in the bootstrap, and client certificates' },
  { program: 'wget', debianPackage: 'wget', neededFor: 'testing the bootstrap with each download tool' },
  {
    program: 'readelf',
    debianPackage: 'binutils',
    neededFor: 'checking the glibc requirements of the executables',
  },
  { program: 'setfiles', debianPackage: 'policycoreutils', neededFor: 'labeling SELinux images' },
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
  { program: 'gpg', debianPackage: 'gnupg', neededFor: 'signing local package repositories' },
  { program: 'dpkg-scanpackages', debianPackage: 'dpkg-dev', neededFor: 'indexing local package repositories' },
  { program: 'rsync', debianPackage: 'rsync', neededFor: 'copying a project to a cluster' },
  { program: 'nft', debianPackage: 'nftables', neededFor: 'tests with isolated networks and fault injection' },
  { program: 'wg', debianPackage: 'wireguard-tools', neededFor: 'the overlay network' },
  { program: 'wireguard-go', debianPackage: 'wireguard-go', neededFor: 'the overlay network' },
  { program: 'ping', debianPackage: 'iputils-ping', neededFor: 'the overlay network' },
  { program: 'conntrack', debianPackage: 'conntrack', neededFor: 'making NAT forget its mappings' },
  { program: 'faketime', debianPackage: 'faketime', neededFor: 'letting certificates expire' },
  { program: 'systemd-nspawn', debianPackage: 'systemd-container', neededFor: 'booting images in containers' },
  { program: 'systemd-analyze', debianPackage: 'systemd', neededFor: "verifying an image's systemd units" },
  { program: 'rpmbuild', debianPackage: 'rpm', neededFor: 'building RPM packages' },
  { program: 'buildah', debianPackage: 'buildah', neededFor: 'building and running the container image' },
  { program: 'docker-registry', debianPackage: 'docker-registry', neededFor: 'jobs that run in an image' },
  { program: 'g++', debianPackage: 'build-essential', neededFor: 'compiling the MPI example' },
  { program: 'qemu-aarch64', debianPackage: 'qemu-user', neededFor: 'the arm64 release' },
  {
    program: 'libstdc++6-arm64-cross',
    debianPackage: 'libstdc++6-arm64-cross',
    neededFor: 'the arm64 release',
    onlyIn: '/usr/share/doc',
  },
  { program: 'createrepo_c', debianPackage: 'createrepo-c', neededFor: 'testing dnf against a local repository' },
  { program: 'lxd', debianPackage: 'lxd', neededFor: 'launching machines in real local clouds' },
  { program: 'dnsmasq', debianPackage: 'dnsmasq-base', neededFor: 'DHCP in the local clouds' },
  { program: 'munged', debianPackage: 'munge', neededFor: 'testing the ready-made Slurm contexts' },
  { program: 'slurmctld', debianPackage: 'slurmctld', neededFor: 'testing the ready-made Slurm contexts' },
  { program: 'slurmd', debianPackage: 'slurmd', neededFor: 'testing the ready-made Slurm contexts' },
  { program: 'srun', debianPackage: 'slurm-client', neededFor: 'testing the ready-made Slurm contexts' },
  { program: 'python-wheels', debianPackage: 'python3-venv', neededFor: 'installing a notebook', onlyIn: '/usr/share' },
  {
    program: 'aws',
    debianPackage: 'awscli',
    neededFor: 'testing the fake EC2 with the AWS CLI',
    onlyIn: '/usr/bin',
  },
  {
    program: 'cs',
    debianPackage: 'python3-cs',
    neededFor: 'testing the fake CloudStack with a third-party client',
    onlyIn: '/usr/lib/python3/dist-packages',
  },
  {
    program: 'openstack',
    debianPackage: 'python3-openstackclient',
    neededFor: 'testing the fake OpenStack with the official client',
    onlyIn: '/usr/bin',
  },
]

/** The programs for both `npm test` and the system tests. */
export const NEEDED_PROGRAMS: readonly NeededProgram[] = [...EVERYDAY_PROGRAMS, ...MACHINE_PROGRAMS]

/** Additional programs for the system tests `vm`, `real-kernel` and `own-computer`. */
export const VM_PROGRAMS: readonly NeededProgram[] = [
  { program: 'grub-mkimage', debianPackage: 'grub-pc-bin', neededFor: 'bootable disks' },
  { program: 'xorriso', debianPackage: 'xorriso', neededFor: 'cloud-init seeds for QEMU machines' },
]

/** Additional programs for building, booting and baking the appliance. */
export const APPLIANCE_PROGRAMS: readonly NeededProgram[] = [
  { program: 'genimage', debianPackage: 'genimage', neededFor: "the appliance's disk" },
  { program: 'mcopy', debianPackage: 'mtools', neededFor: "the appliance's EFI partition" },
  { program: 'mkdosfs', debianPackage: 'dosfstools', neededFor: "the appliance's EFI partition" },
  { program: 'OVMF', debianPackage: 'ovmf', neededFor: 'booting with UEFI', onlyIn: '/usr/share' },
  { program: 'guestfish', debianPackage: 'guestfish', neededFor: 'baking the agent into an image' },
]

/** Needed only to look at a VM's window. */
export const WINDOW_PROGRAMS: readonly NeededProgram[] = [
  { program: 'Xtigervnc', debianPackage: 'tigervnc-standalone-server', neededFor: "the computer's screen" },
  // The package has only libraries, so its folder of documents stands for a program.
  { program: 'qemu-system-gui', onlyIn: '/usr/share/doc', debianPackage: 'qemu-system-gui', neededFor: 'windows' },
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

/** Installs the Debian packages for missing programs, if possible. @returns the programs that are still missing */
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

/** Uses policy-rc.d to stop Debian from starting the services that it installs. The tests start their own. */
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
  const child = spawn('apt-get', ['-o', 'Dpkg::Use-Pty=0', '-o', 'DPkg::Lock::Timeout=600', ...args], {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
  })
  await once(child, 'exit')
}
