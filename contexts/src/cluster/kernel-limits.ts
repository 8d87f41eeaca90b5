import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import { CLUSTER_ORIGIN } from '../resources/cluster-setup.ts'
import type { Resource } from '../resources/resource.ts'

/**
 * The kernel parameters of a machine that talks to this many others. By default, Linux evicts neighbors beyond 512, and
 * drops packets beyond 1,024. Its limits on files, sockets and tracked connections already grow with its memory.
 */
export function kernelLimitsFor(machines: number): readonly { readonly key: string; readonly value: string }[] {
  return ['ipv4', 'ipv6'].flatMap((family) => [
    { key: `net.${family}.neigh.default.gc_thresh2`, value: `${8 * machines}` },
    { key: `net.${family}.neigh.default.gc_thresh3`, value: `${16 * machines}` },
  ])
}

/** Plans the kernel parameters of a large cluster. Workers need them too, because an MPI job connects all of them. */
export function planKernelLimits({ sizedFor }: MachineSetup): readonly Resource[] {
  if (sizedFor === undefined) return []
  return kernelLimitsFor(sizedFor).map((limit) => ({ kind: 'sysctl', ...limit, origin: CLUSTER_ORIGIN }))
}
