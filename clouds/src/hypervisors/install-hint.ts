import type { Host, HypervisorName } from './hypervisor.ts'
import { findProgram } from './programs.ts'

/** The commands that install QEMU with its disk tool and firmware on Linux, by package manager. */
const QEMU_ON_LINUX: Readonly<Record<string, Readonly<Record<Host['architecture'], string>>>> = {
  apt: { x64: 'install qemu-system-x86 qemu-utils', arm64: 'install qemu-system-arm qemu-efi-aarch64 qemu-utils' },
  dnf: { x64: 'install qemu-kvm qemu-img', arm64: 'install qemu-kvm qemu-img edk2-aarch64' },
  zypper: { x64: 'install qemu-x86 qemu-tools', arm64: 'install qemu-arm qemu-uefi-aarch64 qemu-tools' },
  pacman: { x64: '-S qemu-desktop', arm64: '-S qemu-system-aarch64 qemu-img' },
}

/** Says how to install a hypervisor on this computer, in one command if there is one. */
export async function installHint(host: Host, name: HypervisorName): Promise<string> {
  if (name === 'virtualbox') return virtualBoxHint(host)
  if (host.platform === 'macos') return 'Install QEMU with: brew install qemu'
  if (host.platform === 'windows') return 'Install QEMU with: winget install SoftwareFreedomConservancy.QEMU'
  for (const [manager, commands] of Object.entries(QEMU_ON_LINUX)) {
    if (await findProgram(host, manager)) return `Install QEMU with: sudo ${manager} ${commands[host.architecture]}`
  }
  return 'Install QEMU from https://www.qemu.org/download/'
}

function virtualBoxHint({ platform, architecture }: Host): string {
  if (platform === 'macos') return 'Install VirtualBox with: brew install --cask virtualbox'
  if (platform === 'windows') return 'Install VirtualBox with: winget install Oracle.VirtualBox'
  if (platform === 'wsl' || architecture === 'arm64') return 'VirtualBox does not run on this system. Use QEMU.'
  return 'Install VirtualBox from https://www.virtualbox.org/wiki/Linux_Downloads'
}
