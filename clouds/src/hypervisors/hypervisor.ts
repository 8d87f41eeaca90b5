import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'

/** The hypervisors that Muster can use. */
export const HYPERVISOR_NAMES = ['qemu', 'virtualbox'] as const
export type HypervisorName = (typeof HYPERVISOR_NAMES)[number]

/** The host's address inside a VM. It maps to the host's loopback. */
export const HOST_ADDRESS = '10.0.2.2'
/** The cloud-init seed in a VM's folder, an ISO 9660 image. The caller writes it before `create`. */
export const SEED_FILE = 'seed.iso'
/** The output of the serial console since the last `start`, in a VM's folder. */
export const CONSOLE_FILE = 'console.log'

/**
 * Runs VMs on this computer, as an ordinary user. A VM is identified by its folder, which the caller creates and removes.
 * Every method is idempotent, also after a crash in the middle of it, and throws `VmError` or the signal's reason.
 */
export interface Hypervisor {
  readonly name: HypervisorName
  /** Such as `QEMU 9.2.0`. */
  readonly title: string
  /** Returns why VMs are not accelerated, and how to change that. QEMU then emulates them; VirtualBox cannot start any. */
  checkAcceleration(signal: AbortSignal): Promise<{ readonly message: string; readonly hint: string } | undefined>
  /** Creates a stopped VM. The image is never modified, and must stay where it is. */
  create(folder: string, disk: DiskSpec, signal: AbortSignal): Promise<void>
  /** Starts a VM, which keeps running after this process exits. */
  start(folder: string, spec: VmSpec, signal: AbortSignal): Promise<void>
  /** False also for a VM that was never created. */
  isRunning(folder: string, signal: AbortSignal): Promise<boolean>
  /** Whether a VM is paused, as it is when this computer's disk fills up. A paused VM also counts as running. */
  isPaused(folder: string, signal: AbortSignal): Promise<boolean>
  /**
   * Resumes a VM if it is paused. Call this while waiting for one. `start` and a clean `stop` do so too.
   *
   * @throws {VmError} disk-full
   */
  resume(folder: string, signal: AbortSignal): Promise<void>
  /** Resolves once the VM is off. A clean shutdown that times out is followed by a power-off. */
  stop(folder: string, mode: 'shutdown' | 'power-off', signal: AbortSignal): Promise<void>
  /** Powers a VM off, and removes whatever the hypervisor stores about it outside its folder. */
  delete(folder: string, signal: AbortSignal): Promise<void>
}

/** The disk of a new VM. */
export interface DiskSpec {
  /** An absolute path. */
  readonly image: string
  /** The disk is never smaller than the image. */
  readonly sizeGiB: number
}

/** The hardware of a VM, which may differ from one start to the next. The VM reaches the network through NAT. */
export interface VmSpec {
  readonly cpus: number
  readonly memoryMiB: number
  /** The port on the host's 127.0.0.1 that leads to the VM's port 22. */
  readonly sshPort: number
  /** Shows the VM's screen in a window, if this computer can. */
  readonly hasWindow: boolean
}

/** The computer that runs the VMs. VMs have its architecture. */
export interface Host {
  readonly platform: 'linux' | 'wsl' | 'macos' | 'windows'
  readonly architecture: 'x64' | 'arm64'
  /** The whole environment of the hypervisor's programs. */
  readonly childEnv: Readonly<Record<string, string>>
  /** The user's variables, for Muster's own settings and for proxies. Never pass them to a child process. */
  readonly variables: Readonly<Record<string, string | undefined>>
  /** Where downloads are kept. The disks of existing VMs depend on them. */
  readonly imagesFolder: string
  readonly clock: Clock
}

/**
 * Why a VM cannot be created or run.
 * - `no-hypervisor`: none is installed; the hint has the command that installs one
 * - `hypervisor-failed`: one of its programs failed
 * - `bad-image`: the image is unknown, is no disk image, or is for another architecture
 * - `download-failed`: the server is unreachable, or lacks the file
 * - `checksum-mismatch`: a download differs from its published checksum
 * - `disk-full`: this computer's disk has too little space
 * - `port-in-use`: another program listens on a port of this computer
 */
export type VmErrorCode =
  | 'no-hypervisor'
  | 'hypervisor-failed'
  | 'bad-image'
  | 'download-failed'
  | 'checksum-mismatch'
  | 'disk-full'
  | 'port-in-use'

/** A failure of a hypervisor or of an image. */
export class VmError extends CodedError<VmErrorCode> {
  /** Whether another attempt at a failed download may succeed. */
  get isTransient(): boolean {
    return this.details['isTransient'] === true
  }
}
