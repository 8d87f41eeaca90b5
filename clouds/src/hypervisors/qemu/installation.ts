import { realpath } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type Host, VmError } from '../hypervisor.ts'
import { installHint } from '../install-hint.ts'
import { findProgram, firstAccessible, runTool } from '../programs.ts'

/** Where packages put the UEFI firmware for arm64, relative to the folder of QEMU's program. */
const ARM_FIRMWARE = [
  '../share/qemu/edk2-aarch64-code.fd', // QEMU's own layout, as in Homebrew
  'share/edk2-aarch64-code.fd', // Windows
  '../share/qemu-efi-aarch64/QEMU_EFI.fd', // Debian, Ubuntu
  '../share/AAVMF/AAVMF_CODE.fd', // Fedora, RHEL
  '../share/edk2/aarch64/QEMU_EFI.fd', // Arch
  '../share/qemu/aavmf-aarch64-code.bin', // openSUSE
]

/** An installed QEMU. Paths are absolute. */
export interface Installation {
  readonly version: string
  readonly emulator: string
  readonly diskTool: string
  /** Only on arm64, where QEMU has no default firmware. */
  readonly firmware: string | undefined
}

/** Finds QEMU for this computer's architecture. @throws {VmError} no-hypervisor, hypervisor-failed */
export async function findInstallation(host: Host, signal: AbortSignal): Promise<Installation> {
  const missing = async (what: string) =>
    new VmError('no-hypervisor', `${what} is not installed`, { hint: await installHint(host, 'qemu') })
  const isArm = host.architecture === 'arm64'
  const emulator =
    (await findProgram(host, isArm ? 'qemu-system-aarch64' : 'qemu-system-x86_64', 'qemu')) ??
    // RHEL and its rebuilds keep it out of PATH.
    (await firstAccessible(['/usr/libexec/qemu-kvm']))
  if (emulator === undefined) throw await missing('QEMU')
  const diskTool = await findProgram(host, 'qemu-img', 'qemu')
  if (diskTool === undefined) throw await missing("QEMU's qemu-img")
  const folder = dirname(await realpath(emulator))
  const firmware = isArm ? await firstAccessible(ARM_FIRMWARE.map((path) => join(folder, path))) : undefined
  if (isArm && firmware === undefined) throw await missing("QEMU's UEFI firmware")
  const version = /version (\d[\d.]*)/.exec(await runTool(host, [emulator, '--version'], signal))?.[1]
  return { version: version ?? '(unknown version)', emulator, diskTool, firmware }
}
