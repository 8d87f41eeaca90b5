import { existsSync } from 'node:fs'
import { arch, availableParallelism } from 'node:os'
import { readsDropInsFirst, SSHD_CONFIG } from '@muster/contexts/cloud-config/passwords.ts'
import type { InstanceFacts } from '@muster/contexts/resources/facts.ts'
import { decodeInstanceData, localInstanceData, readInstanceData } from './cloud-metadata.ts'
import { readDefaultAccount } from './default-account.ts'
import { readHostName } from './host-name.ts'
import { readMemoryMiB } from './memory-size.ts'
import { readNetworkFacts } from './network-facts.ts'
import { decodeOsRelease, type OsRelease } from './os-release.ts'
import { createTreeReader, type TreeReader } from './small-file.ts'

/** Selects the machine to read facts from. */
export interface FactsOptions {
  /** `/` for the running machine, or the root of a tree, whose own files provide its name and OS. */
  readonly root: string
  readonly signal?: AbortSignal
}

/**
 * Reads the facts that a plan may depend on. To stay fast during boot, it reads only a few small files and runs no
 * programs. A tree has no address.
 * @throws `signal.reason` when aborted
 */
export async function readFacts(options: FactsOptions): Promise<InstanceFacts> {
  const { root, signal } = options
  const reader = createTreeReader(root, signal)
  const [name, os, network, memoryMiB, fromCloud, accounts, sshdConfig, machineId, cpuInfo] = await Promise.all([
    readHostName(reader, root),
    readOsRelease(reader),
    root === '/' ? readNetworkFacts(reader) : undefined,
    readMemoryMiB(createTreeReader('/', signal)),
    readInstanceData(reader),
    reader.read('/etc/passwd'),
    reader.read(SSHD_CONFIG),
    reader.read('/etc/machine-id'),
    reader.read('/proc/cpuinfo'),
  ])
  const cpuFlags = /^flags\s*: (.+)$/m.exec(cpuInfo ?? '')?.[1]?.split(' ')
  const defaultAccount = await readDefaultAccount(reader, root)
  return {
    ...name,
    ...(defaultAccount && { defaultAccount }),
    ...(root === '/' && (await lacksAutofs(reader)) ? { lacksAutofs: true } : {}),
    cpus: availableParallelism(),
    memoryMiB,
    architecture: machineName(),
    ...(cpuFlags === undefined ? {} : { cpuFlags }),
    os: { id: os.id, version: os.version, name: os.name, ...(os.like.length === 0 ? {} : { like: os.like }) },
    address: network?.addresses[0],
    ...(accounts === undefined ? {} : { accounts: accounts.split('\n').map((line) => line.replace(/:.*$/, '')) }),
    ...(sshdConfig === undefined || readsDropInsFirst(sshdConfig) ? {} : { ignoresSshdDropIns: true }),
    metadata: decodeInstanceData(fromCloud),
    instanceData: [fromCloud, localInstanceData(machineId, os)],
  }
}

/** autofs cannot be mounted in a user namespace. Its module has a device even before it is loaded. */
async function lacksAutofs(reader: TreeReader): Promise<boolean> {
  const [ids, filesystems] = await Promise.all([reader.read('/proc/self/uid_map'), reader.read('/proc/filesystems')])
  if (ids !== undefined && !/^\s*0\s+0\s+4294967295\s*$/.test(ids)) return true
  return filesystems?.includes('autofs') === false && !existsSync('/dev/autofs')
}

/** Reads `/etc/os-release`, or the vendor's file if that is missing or a broken link. */
export async function readOsRelease(reader: TreeReader): Promise<OsRelease> {
  return decodeOsRelease((await reader.read('/etc/os-release')) ?? (await reader.read('/usr/lib/os-release')) ?? '')
}

/** Returns the architecture as `uname -m` prints it. */
export function machineName(): string {
  const names: Readonly<Record<string, string>> = { x64: 'x86_64', arm64: 'aarch64', ia32: 'i686' }
  return names[arch()] ?? arch()
}
