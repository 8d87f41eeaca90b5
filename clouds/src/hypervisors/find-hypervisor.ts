import { type Host, type Hypervisor, type HypervisorName, VmError } from './hypervisor.ts'
import { createQemu } from './qemu/qemu.ts'

/** Returns the hypervisor with this name, or else the best one that is installed. @throws {VmError} no-hypervisor */
export async function findHypervisor(host: Host, signal: AbortSignal, name?: HypervisorName): Promise<Hypervisor> {
  if (name === 'virtualbox') throw new VmError('no-hypervisor', 'VirtualBox is not supported yet')
  return await createQemu(host, signal)
}
