import { availableParallelism, hostname, uptime } from 'node:os'
import type { MachineFacts } from '@muster/protocol/wire/machines/pairings.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { AGENT_VERSION } from './agent-version.ts'
import { readHostName } from './host-name.ts'
import { readMemoryMiB } from './memory-size.ts'
import { readNetworkFacts } from './network-facts.ts'
import { decodeProductUuid } from './product-uuid.ts'
import { type FactsOptions, machineName, readOsRelease } from './read-facts.ts'
import { createTreeReader } from './small-file.ts'

/**
 * Reads the facts that an unpaired machine sends to the coordinator, truncated to the wire limits. Unlike plan facts,
 * they include the host's addresses even for a tree, so that users can recognize where the agent runs.
 * @throws `signal.reason` when aborted
 */
export async function readMachineFacts(deps: { readonly clock: Clock }, options: FactsOptions): Promise<MachineFacts> {
  const reader = createTreeReader(options.root, options.signal)
  const kernel = createTreeReader('/', options.signal)
  const [name, os, network, memoryMiB, machineUuid, image] = await Promise.all([
    readHostName(reader, options.root),
    readOsRelease(reader),
    readNetworkFacts(kernel),
    readMemoryMiB(kernel),
    // Readable by root alone.
    kernel.read('/sys/class/dmi/id/product_uuid').then(decodeProductUuid),
    reader.read('/etc/muster/image'),
  ])
  const imageName = cut((image ?? '').split('\n')[0]?.trim() || os.image, 200)
  return {
    // A tree without its own name uses the host's.
    hostname: cut(name.fqdn === 'localhost' ? hostname() || name.fqdn : name.fqdn, 253),
    os: cut(os.name || 'unknown system', 200),
    architecture: cut(machineName(), 50),
    cpus: availableParallelism(),
    memoryMiB,
    addresses: network.addresses.map((address) => cut(address, 64)),
    ...withoutUndefined({ mac: network.mac, machineUuid }),
    ...(imageName === '' ? {} : { image: imageName }),
    agentVersion: AGENT_VERSION,
    bootedAt: isoTime(Math.round(deps.clock.now() - uptime() * 1000)),
  }
}

function cut(text: string, maxLength: number): string {
  return text.length <= maxLength ? text : text.slice(0, maxLength)
}
