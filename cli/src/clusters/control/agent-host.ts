import { MeshError } from '@muster/mesh/mesh-error.ts'
import { createLibp2pHost } from '@muster/mesh/transport/libp2p/create-host.ts'
import { createOrderClient } from '@muster/mesh/transport/order-requests.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import type { CliDeps } from '../../deps.ts'
import type { KnownAgent } from '../agent-addresses.ts'

/** A libp2p client for cloud agents. This module is large, so it is imported lazily. */
export interface AgentHost {
  /** Sends a request and returns the response, or undefined if the agent is unreachable. */
  send(agent: Pick<KnownAgent, 'peer' | 'addresses'>, request: Uint8Array): Promise<Uint8Array | undefined>
  stop(): Promise<void>
}

/** Starts a libp2p host with an ephemeral key. Orders carry their own signatures, so the host needs no identity. */
export async function openAgentHost({ clock, random, signal }: CliDeps): Promise<AgentHost> {
  const options = { listen: [], announce: [], isMulticastEnabled: false, isRelay: false, relays: [] }
  const host = await createLibp2pHost({ seed: random.bytes(32), options, clock, random, log: silentLog })
  const client = createOrderClient(host)
  return {
    async send({ peer, addresses }, request) {
      try {
        return await client.send(peer, addresses, request, signal)
      } catch (error) {
        if (error instanceof MeshError && error.code === 'unreachable') return undefined
        throw error
      }
    },
    stop: host.stop,
  }
}
