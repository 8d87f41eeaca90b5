import { mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { dirname } from 'node:path'
import {
  exportedVolumeOf,
  HOME_EXPORTS_FILE,
  HOME_SERVER_FILE,
  renderHomeExport,
  stateFolderOf,
} from '@muster/contexts/resources/cluster-setup.ts'
import type { Mesh } from '@muster/mesh/mesh.ts'
import { overlayAddress } from '@muster/protocol/network/addresses.ts'
import { cacheFormat, decodeStored } from '@muster/protocol/stored/stored-format.ts'
import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import type { AttachedVolume } from '@muster/protocol/wire/clusters/volumes.ts'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { Type } from 'typebox'
import { type HomeClients, nextClients } from './next-clients.ts'
import type { StorageCheckDeps } from './storage-check.ts'

/** Dependencies of `createHomeAddresses`. */
export interface HomeAddressDeps extends Pick<StorageCheckDeps, 'run'> {
  readonly clock: Clock
  readonly log: Log
  /** Undefined on a simulated machine. */
  setup(): MachineSetup | undefined
  mesh(): Pick<Mesh, 'cluster' | 'definition' | 'members' | 'membership'> | undefined
  /** Notifies when `setup` may have changed. */
  readonly changed: Notifier
}

type HomeMesh = NonNullable<ReturnType<HomeAddressDeps['mesh']>>

const INTERVAL_MS = 3_000
const MAX_CLIENTS = 10_000

/** The list that a server leaves on the volume, so that the next one admits running clients from its first second. */
const SavedClients = Type.Object({
  cluster: Type.String(),
  clients: Type.Array(Type.Object({ peer: Type.String(), address: Type.String() }), { maxItems: MAX_CLIENTS }),
})

/**
 * Points the kernel's connections to one server at another, which a mount survives. Arguments: both addresses.
 *
 * The write needs the transport's lock (net/sunrpc/sysfs.c). Stalled requests pass that lock among themselves while they
 * wait for the old server, which can outlast the new one's grace period. A temporary route makes their connection attempts
 * fail at once, so they release it. Only a fatal signal interrupts the write, so it runs in a subshell without the traps.
 */
const REDIRECT = `trap 'ip route delete unreachable "$1"' EXIT
trap 'exit 1' TERM
ip route add unreachable "$1"
for file in /sys/kernel/sunrpc/xprt-switches/*/xprt-*/dstaddr; do
  if [ -e "$file" ] && [ "$(cat "$file")" = "$1" ]; then (echo "$2" >"$file") || exit; fi
done`

/**
 * Keeps the addresses of the home's NFS current: on a client, that of the server; on the server of a native network,
 * those of the members. They change too often to be part of the machine's plan.
 */
export function createHomeAddresses(deps: HomeAddressDeps, exportsFile = HOME_EXPORTS_FILE): Service {
  const { clock, log, run } = deps
  let clients: HomeClients | undefined
  let exported: string | undefined
  let isFailing = false

  const followServer = async (mesh: HomeMesh, service: string, signal: AbortSignal) => {
    const address = serverAddress(mesh, service)
    if (address === undefined) return
    const before = (await readText(HOME_SERVER_FILE)).replaceAll(/[[\]\n]/g, '')
    if (before === address) return
    if (before !== '') {
      log.info({ before, address }, "the home's server has a new address")
      if ((await run(['sh', '-c', REDIRECT, 'sh', before, address], signal)) === undefined) return
    }
    await replaceFile(HOME_SERVER_FILE, `${isIP(address) === 6 ? `[${address}]` : address}\n`)
  }

  const followMembers = async (mesh: HomeMesh, setup: MachineSetup, volume: AttachedVolume, signal: AbortSignal) => {
    const saved = `${stateFolderOf(setup)}/nfs/clients.json`
    // The folder appears with the volume.
    if ((await stat(dirname(saved)).catch(() => undefined)) === undefined) return
    const now = clock.now()
    const sockets = await run(
      ['ss', '--no-header', '--numeric', '--tcp', 'state', 'established', 'sport', '=', ':2049'],
      signal,
    )
    const connected = new Set(
      Array.from((sockets ?? '').matchAll(/\[?([\da-f.:]+)\]?:\d+\s*$/gm), ([, address = '']) => address),
    )
    const subnets = Object.values(networkInterfaces()).flatMap((list = []) => list.flatMap(({ cidr }) => cidr ?? []))
    clients ??= await loadClients(saved, mesh.cluster, now)
    clients = nextClients(clients, { members: mesh.members(), cloud: setup.cloud, subnets, connected, now })
    const list = Array.from(clients, ([peer, { address }]) => ({ peer, address }))
    const addresses = [...new Set(list.map(({ address }) => address))].toSorted()
    const text = addresses.map((address) => renderHomeExport(volume, address)).join('')
    if (text === exported) return
    await replaceFile(exportsFile, text)
    await replaceFile(saved, JSON.stringify({ cluster: mesh.cluster, clients: list }))
    if ((await run(['exportfs', '-r'], signal)) !== undefined) exported = text
  }

  /** @returns false if this machine has no addresses to follow */
  const follow = async (signal: AbortSignal) => {
    const [setup, mesh] = [deps.setup(), deps.mesh()]
    const volume = setup && nativeExportOf(setup)
    if (setup === undefined || (setup.home?.type !== 'client' && volume === undefined)) return false
    if (mesh === undefined) return true
    try {
      if (setup.home?.type === 'client') await followServer(mesh, setup.home.service, signal)
      else if (volume !== undefined) await followMembers(mesh, setup, volume, signal)
      isFailing = false
    } catch (error) {
      if (systemCode(error) === undefined) throw error
      if (!isFailing) log.warn({ error }, "cannot update the addresses of the home's NFS; retrying")
      isFailing = true
    }
    return true
  }

  return {
    name: 'home addresses',
    async run({ signal, ready }) {
      ready()
      try {
        while (!signal.aborted) {
          const setup = deps.setup()
          if (await follow(signal)) await clock.sleep(INTERVAL_MS, signal)
          else if (setup === deps.setup()) await deps.changed.next(signal)
        }
      } catch (error) {
        if (!signal.aborted) throw error
      }
    },
  }
}

function nativeExportOf(setup: MachineSetup): AttachedVolume | undefined {
  return setup.network === undefined ? exportedVolumeOf(setup) : undefined
}

/** The address at which a client reaches the home, if its server is known. */
export function serverAddress(mesh: HomeMesh, service: string): string | undefined {
  const network = mesh.definition()?.network
  // A singleton has the same address in every cloud.
  if (network !== undefined) return overlayAddress(network, { service, cloud: '', slot: 0 })
  const servers = mesh.members().filter(({ slot, status }) => slot.service === service && status === 'alive')
  const address = servers.toSorted((left, right) => right.slot.generation - left.slot.generation)[0]?.address
  return address !== undefined && isIP(address) !== 0 ? address : undefined
}

/** The mesh reports every client that is still running. */
const CLIENTS_FORMAT = cacheFormat('vm-agent/home-clients', SavedClients)

/** Reads the saved clients. The addresses of an earlier cluster with this volume belong to strangers by now. */
export async function loadClients(path: string, cluster: string, now: number): Promise<HomeClients> {
  const saved = decodeStored(CLIENTS_FORMAT, await readText(path), path)
  const clients = saved?.cluster === cluster ? saved.clients.filter(({ address }) => isIP(address) !== 0) : []
  return new Map(clients.map(({ peer, address }) => [peer, { address, seenAt: now, expiresAt: undefined }]))
}

function readText(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '')
}

async function replaceFile(path: string, text: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true })
  await writeFile(`${path}.new`, text, { flush: true })
  await rename(`${path}.new`, path)
}
