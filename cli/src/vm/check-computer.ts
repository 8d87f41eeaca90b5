import { existsSync } from 'node:fs'
import { stat, statfs } from 'node:fs/promises'
import { freemem, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { asVmError, findHypervisor } from '@muster/clouds/hypervisors/find-hypervisor.ts'
import { type Host, HYPERVISOR_NAMES, type Hypervisor, VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { findProgram } from '@muster/clouds/hypervisors/programs.ts'
import { hostOf } from '@muster/local-vm/vm/host.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { DEFAULT_VM_SIZE } from '@muster/protocol/wire/orders/computers.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { installHint } from '@muster/runtime/workstation/platform.ts'
import type { CliDeps } from '../deps.ts'
import type { Check } from '../terminal/checks.ts'

/** Space for a stock image and a first boot, and for a VM with a desktop or a notebook. */
const MIN_DISK_BYTES = 2 ** 30
const AMPLE_DISK_BYTES = 8 * 2 ** 30

/** Checks what `muster vm run` needs. Changes nothing. */
export async function checkComputer(deps: CliDeps): Promise<readonly Check[]> {
  const host = hostOf(deps)
  return [
    ...(await checkHypervisors(host, deps.signal)),
    await checkSsh(host),
    await checkDisk(deps.environment.stateFolder),
    checkMemory(host),
    ...(await listImages(host)),
  ]
}

async function checkHypervisors(host: Host, signal: AbortSignal): Promise<readonly Check[]> {
  const name = 'hypervisor'
  const chosen = await findHypervisor(host, signal).catch(asVmError)
  if (chosen instanceof VmError) return [{ name, status: 'failed', message: chosen.message, hint: chosen.hint }]
  const checks: Check[] = [{ name, status: 'ok', message: chosen.title }]
  for (const otherName of HYPERVISOR_NAMES.filter((one) => one !== chosen.name)) {
    const other = await findHypervisor(host, signal, otherName).catch(asVmError)
    const message = other instanceof VmError ? other.message : `${other.title}, with --hypervisor ${otherName}`
    checks.push({ name: 'alternative', status: 'info', message })
  }
  return [...checks, await checkAcceleration(chosen, signal)]
}

async function checkAcceleration(hypervisor: Hypervisor, signal: AbortSignal): Promise<Check> {
  const name = 'acceleration'
  const problem = await hypervisor.checkAcceleration(signal).catch(asVmError)
  // Only QEMU runs a test VM, and only QEMU can emulate.
  const isQemu = hypervisor.name === 'qemu'
  if (problem !== undefined)
    return { name, status: isQemu ? 'warning' : 'failed', message: problem.message, hint: problem.hint }
  return isQemu
    ? { name, status: 'ok', message: 'A test VM ran with hardware virtualization' }
    : { name, status: 'info', message: 'No problem found, but no test VM was started' }
}

async function checkSsh(host: Host): Promise<Check> {
  for (const program of ['ssh', 'ssh-keygen']) {
    if (await findProgram(host, program)) continue
    const hint =
      host.platform === 'windows'
        ? 'Add "OpenSSH Client" in Settings, under Optional features.'
        : installHint(host, 'ssh')
    return { name: 'ssh', status: 'failed', message: `${program} is not installed`, hint }
  }
  return { name: 'ssh', status: 'ok', message: 'ssh and ssh-keygen are installed' }
}

async function checkDisk(folder: string): Promise<Check> {
  let existing = folder
  while (!existsSync(existing) && existing !== dirname(existing)) existing = dirname(existing)
  const { bavail, bsize } = await statfs(existing)
  const freeBytes = bavail * bsize
  const message = `${formatBytes(freeBytes)} free in ${folder}`
  if (freeBytes >= AMPLE_DISK_BYTES) return { name: 'disk', status: 'ok', message }
  const hint = 'Free some space. A VM pauses when this disk is full.'
  return { name: 'disk', status: freeBytes < MIN_DISK_BYTES ? 'failed' : 'warning', message, hint }
}

function checkMemory({ platform }: Host): Check {
  const total = formatBytes(totalmem())
  // macOS counts its caches as used, so it always has little free memory.
  if (platform === 'macos') return { name: 'memory', status: 'info', message: `${total} installed` }
  const message = `${formatBytes(freemem())} of ${total} available`
  if (freemem() >= DEFAULT_VM_SIZE.memoryMiB * 2 ** 20) return { name: 'memory', status: 'ok', message }
  const hint = `A VM gets ${DEFAULT_VM_SIZE.memoryMiB} MiB by default. Close other programs, or use --memory.`
  return { name: 'memory', status: 'warning', message, hint }
}

async function listImages({ imagesFolder }: Host): Promise<readonly Check[]> {
  const messages: string[] = []
  for (const file of (await namesIn(imagesFolder)).filter((name) => name.endsWith('.qcow2')).sort()) {
    messages.push(`${file} (${formatBytes((await stat(join(imagesFolder, file))).size)})`)
  }
  if (messages.length === 0) messages.push('None yet. The first VM downloads one.')
  return messages.map((message) => ({ name: 'image', status: 'info', message }))
}
