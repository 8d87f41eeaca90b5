import { type Host, HYPERVISOR_NAMES, type Hypervisor, type HypervisorName, VmError } from './hypervisor.ts'
import { createQemu } from './qemu/qemu.ts'
import { createVirtualBox } from './virtualbox/virtualbox.ts'

/**
 * Returns the hypervisor that `name` or MUSTER_HYPERVISOR names. Otherwise it is QEMU, unless only VirtualBox is
 * installed or accelerated.
 *
 * @throws {VmError} no-hypervisor, hypervisor-failed
 */
export async function findHypervisor(
  host: Host,
  signal: AbortSignal,
  name = configuredName(host),
): Promise<Hypervisor> {
  if (name === 'qemu') return await createQemu(host, signal)
  if (name === 'virtualbox') return await createVirtualBox(host, signal)
  const [qemu, virtualBox] = await Promise.all([
    createQemu(host, signal).catch(asVmError),
    createVirtualBox(host, signal).catch(asVmError),
  ])
  if (virtualBox instanceof VmError) {
    if (!(qemu instanceof VmError)) return qemu
    throw new VmError('no-hypervisor', `Cannot run VMs: ${qemu.message}, and ${virtualBox.message}`, {
      hint: qemu.hint ?? 'Install QEMU.',
    })
  }
  if (qemu instanceof VmError) return virtualBox
  if ((await qemu.checkAcceleration(signal)) === undefined) return qemu
  return (await virtualBox.checkAcceleration(signal).catch(asVmError)) === undefined ? virtualBox : qemu
}

/** Returns a caught `VmError`, and rethrows anything else. */
export function asVmError(error: unknown): VmError {
  if (error instanceof VmError) return error
  throw error
}

function configuredName({ variables }: Host): HypervisorName | undefined {
  const value = variables['MUSTER_HYPERVISOR'] ?? ''
  const name = HYPERVISOR_NAMES.find((known) => known === value)
  if (name !== undefined || value === '') return name
  throw new VmError('no-hypervisor', 'MUSTER_HYPERVISOR names an unknown hypervisor', {
    hint: `Set it to ${HYPERVISOR_NAMES.join(' or ')}, or unset it.`,
  })
}
