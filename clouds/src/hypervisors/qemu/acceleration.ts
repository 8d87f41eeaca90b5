import { constants, readFile } from 'node:fs/promises'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import type { Host } from '../hypervisor.ts'
import { firstAccessible } from '../programs.ts'
import { type Accelerator, machineArguments } from './arguments.ts'
import type { Installation } from './installation.ts'

const PROBE_TIMEOUT_MS = 20_000

const NATIVE: Readonly<Record<Host['platform'], { readonly accelerator: Accelerator; readonly hint: string }>> = {
  linux: {
    accelerator: 'kvm',
    hint: "Turn on virtualization in the computer's firmware settings, or nested virtualization if it is a VM itself.",
  },
  wsl: { accelerator: 'kvm', hint: 'Set nestedVirtualization=true in .wslconfig, then run "wsl --shutdown".' },
  macos: { accelerator: 'hvf', hint: 'Run "brew reinstall qemu". On Apple silicon, use the arm64 build of Node.js.' },
  windows: {
    accelerator: 'whpx',
    hint: 'As administrator, run "dism /online /enable-feature /featurename:HypervisorPlatform", then restart.',
  },
}

/** The fastest accelerator that works and, if that is emulation, the reason. */
export interface Acceleration {
  readonly accelerator: Accelerator
  readonly problem?: { readonly message: string; readonly hint: string }
}

/** Chooses the accelerator by running a VM with it. */
export async function chooseAcceleration(host: Host, qemu: Installation, signal: AbortSignal): Promise<Acceleration> {
  if (host.variables['MUSTER_EMULATE'] === '1') return emulated('MUSTER_EMULATE is set', 'Unset MUSTER_EMULATE.')
  if (host.platform === 'windows' && host.architecture === 'arm64') {
    return emulated('Muster does not accelerate QEMU on Windows for Arm', 'Use VirtualBox 7.2 or newer.')
  }
  const { accelerator, hint } = NATIVE[host.platform]
  if (accelerator === 'kvm') {
    if (!(await hasKvm(host))) return emulated('this computer has no hardware virtualization', hint)
    if (!(await firstAccessible(['/dev/kvm'], constants.R_OK | constants.W_OK))) {
      return emulated('you have no access to /dev/kvm', 'Run "sudo usermod -aG kvm $USER", then log in again.')
    }
  }
  const failure = await probeAccelerator(host, qemu, accelerator, signal)
  return failure === undefined ? { accelerator } : emulated(`${accelerator.toUpperCase()} failed (${failure})`, hint)
}

/** Runs the firmware in a VM without disks. @returns why that failed, or undefined if it ran */
export async function probeAccelerator(
  host: Host,
  qemu: Installation,
  accelerator: Accelerator,
  signal: AbortSignal,
): Promise<string | undefined> {
  const machine = machineArguments(host.architecture, accelerator, qemu.firmware)
  // A BIOS reboots when it finds no disk, which ends QEMU. UEFI would wait in its shell, so its first words suffice.
  const ending = qemu.firmware === undefined ? ['-boot', 'reboot-timeout=0', '-no-reboot'] : ['-serial', 'stdio']
  const uefiStarted = new AbortController()
  const { exitCode, isTimedOut, output } = await runProgram({
    argv: [qemu.emulator, ...machine, '-m', '256', '-display', 'none', ...ending],
    env: host.childEnv,
    clock: host.clock,
    timeoutMs: PROBE_TIMEOUT_MS,
    signal: AbortSignal.any([signal, uefiStarted.signal]),
    onLine(line) {
      if (/UEFI|BdsDxe/.test(line)) uefiStarted.abort()
    },
  })
  signal.throwIfAborted()
  if (uefiStarted.signal.aborted) return undefined
  if (isTimedOut) return 'a test VM timed out'
  if (exitCode === 0) return undefined
  return new TextDecoder().decode(output).trim().split('\n').at(-1)?.slice(-200) || 'a test VM crashed'
}

async function hasKvm({ architecture }: Host): Promise<boolean> {
  if (!(await firstAccessible(['/dev/kvm'], constants.F_OK))) return false
  // Paravirtual KVM (PVM) works without these features. It passes the probe, but cannot boot a stock kernel.
  return architecture === 'arm64' || /\b(vmx|svm)\b/.test(await readFile('/proc/cpuinfo', 'utf8'))
}

function emulated(reason: string, hint: string): Acceleration {
  return { accelerator: 'tcg', problem: { message: `VMs are emulated, and much slower, because ${reason}`, hint } }
}
