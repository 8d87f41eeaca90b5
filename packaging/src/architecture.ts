import { closeSync, existsSync, openSync, readSync } from 'node:fs'
import { BuildError } from './build-error.ts'
import { runTool, type ToolOptions } from './run-tool.ts'

/** The supported processors by Node's name, with their names elsewhere, their ELF `e_machine` and their dynamic loader. */
export const ARCHITECTURES = {
  x64: { debian: 'amd64', gnu: 'x86_64', elf: 62, loader: '/lib64/ld-linux-x86-64.so.2' },
  arm64: { debian: 'arm64', gnu: 'aarch64', elf: 183, loader: '/lib/ld-linux-aarch64.so.1' },
} as const

/** A processor architecture, as Node names it. */
export type Architecture = keyof typeof ARCHITECTURES

/** The architecture of this machine. */
export const HOST: Architecture = process.arch === 'arm64' ? 'arm64' : 'x64'

const ELF_MACHINE_OFFSET = 18

/**
 * Reads a program's architecture from its ELF header.
 *
 * @param fallback - for other files, such as scripts
 * @throws {BuildError} if the architecture is not supported
 */
export function architectureOf(file: string, fallback: Architecture = HOST): Architecture {
  const head = Buffer.alloc(ELF_MACHINE_OFFSET + 2)
  const descriptor = openSync(file, 'r')
  try {
    readSync(descriptor, head)
  } finally {
    closeSync(descriptor)
  }
  if (head.toString('latin1', 0, 4) !== '\x7fELF') return fallback
  const machine = head.readUInt16LE(ELF_MACHINE_OFFSET)
  if (machine === ARCHITECTURES.x64.elf) return 'x64'
  if (machine === ARCHITECTURES.arm64.elf) return 'arm64'
  throw new BuildError(`the architecture of ${file} is neither x64 nor arm64`, 'Use a build for one of them.')
}

/** The GNU name of a target, which Debian uses for cross tools and library folders. */
export function tripletOf(architecture: Architecture): string {
  return `${ARCHITECTURES[architecture].gnu}-linux-gnu`
}

/** Whether {@link runExecutable} can run Linux programs of an architecture on this machine. */
export function canRun(architecture: Architecture): boolean {
  const emulation = [
    `/usr/bin/qemu-${ARCHITECTURES[architecture].gnu}`,
    `/usr/${tripletOf(architecture)}/lib/libstdc++.so.6`,
  ]
  return process.platform === 'linux' && (architecture === HOST || emulation.every((path) => existsSync(path)))
}

/** Like {@link runTool}, but a program for another architecture runs under qemu-user, with Debian's cross libraries. */
export function runExecutable(file: string, args: readonly string[], options: ToolOptions = {}): string {
  const architecture = architectureOf(file)
  if (architecture === HOST) return runTool(file, args, options)
  // QEMU's default Arm processor has pointer authentication, which is very slow to emulate.
  const cpu = architecture === 'arm64' ? 'neoverse-n1' : 'max'
  const emulation = ['-cpu', cpu, '-L', `/usr/${tripletOf(architecture)}`]
  return runTool(`qemu-${ARCHITECTURES[architecture].gnu}`, [...emulation, file, ...args], options)
}
