import { totalmem } from 'node:os'
import type { TreeReader } from './small-file.ts'

const MIB = 1024 * 1024
/**
 * Memory limit files of the root cgroup, for cgroup v2 and v1. In a container, other kernel interfaces report the
 * host's memory.
 */
const LIMITS = ['/sys/fs/cgroup/memory.max', '/sys/fs/cgroup/memory/memory.limit_in_bytes'] as const

/** Memory that this machine may use, in MiB. @param kernel - files of the running machine */
export async function readMemoryMiB(kernel: TreeReader): Promise<number> {
  const limits = await Promise.all(LIMITS.map(async (path) => Number(await kernel.read(path))))
  return Math.max(1, Math.floor(Math.min(totalmem(), ...limits.filter((bytes) => bytes > 0)) / MIB))
}
