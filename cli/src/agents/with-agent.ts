import { type AgentClient, createAgentClient } from '@muster/clusters/operations/agent-client.ts'
import { readMultiaddr } from '@muster/contexts/join/multiaddr.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import type { ClusterView } from '@muster/protocol/wire/cluster-orders.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import { type StoredParty, storedParties } from '../owner-client.ts'
import { findServer } from '../server.ts'
import type { CliWorld } from '../world.ts'
import { type KnownAgent, rememberedAgents } from './agent-addresses.ts'
import type { AgentHost } from './agent-host.ts'

/** `--via` without an address: the agents that were remembered. */
export type Via = string | true

/** The option of commands that can do without the coordinator. */
export function addVia(command: Command): Command {
  return command.option(
    '--via [address]',
    'ask a cloud agent instead of the coordinator, at /ip4/…/tcp/…/p2p/…; without an address, those known from last time',
  )
}

/** An agent that has answered, and the cluster as it has told it. */
export interface OpenAgent {
  /** With which it is asked. */
  readonly party: Party
  readonly client: AgentClient
  readonly view: ClusterView
}

/**
 * Finds an agent of a cluster that answers, and works with it.
 *
 * @throws {CliError} usage, not-found, not-signed-in, agent-silent; {OrderError} refused, unknown-client
 */
export async function withAgent<T>(
  world: CliWorld,
  wanted: string,
  via: Via,
  work: (agent: OpenAgent) => Promise<T>,
): Promise<T> {
  const server = await findServer(world)
  const agents = via === true ? await requireRemembered(world, server, wanted) : [readAgent(via)]
  const parties = await storedParties(world, server)
  const { openAgentHost } = await import('./agent-host.ts')
  const host = await openAgentHost(world)
  try {
    for (const agent of agents) {
      const opened = await tryAgent(world, host, agent, parties, wanted)
      if (opened !== undefined) return await work(opened)
      world.terminal.note(`The agent ${agent.cloud === '' ? '' : `of ${agent.cloud} `}does not answer.`)
    }
  } finally {
    await host.stop()
  }
  throw new CliError('agent-silent', `No cloud agent of ${wanted} answers`, {
    hint: 'Look at the host of an agent, and whether its port can be reached from here.',
  })
}

/** As each account with which this command line has given orders: one of them owns the cluster. */
async function tryAgent(
  { clock }: CliWorld,
  host: AgentHost,
  agent: KnownAgent,
  parties: readonly StoredParty[],
  cluster: string,
): Promise<OpenAgent | undefined> {
  const refusals: OrderError[] = []
  for (const { account, party } of parties) {
    const send = async (order: Uint8Array) => {
      const answer = await host.ask(agent, order)
      if (answer === undefined) throw new CliError('agent-silent', 'The cloud agent does not answer any more')
      return answer
    }
    const { signer } = party
    const client = createAgentClient({ signer, account, agent: agent.peer, cluster, send, now: () => clock.now() })
    try {
      return { client, party, view: await client.show() }
    } catch (error) {
      if (error instanceof CliError && error.code === 'agent-silent') return undefined
      if (!(error instanceof OrderError) || !(error.code === 'unknown-client' || isUnknownCluster(error))) throw error
      refusals.push(error)
    }
  }
  throw refusals.find(isUnknownCluster) ?? refusals[0]
}

function isUnknownCluster({ details }: OrderError): boolean {
  return details['reason'] === 'unknown-cluster'
}

async function requireRemembered(world: CliWorld, server: string, wanted: string): Promise<readonly KnownAgent[]> {
  const agents = await rememberedAgents(world, server, wanted)
  if (agents.length > 0) return agents
  throw new CliError('not-found', `No cloud agent of "${wanted}" is known here`, {
    hint: `Run "muster cluster show ${wanted}" once while the coordinator answers. Or give the address of an agent, which its log has: --via /ip4/192.0.2.7/tcp/4002/p2p/12D3Koo…`,
  })
}

function readAgent(via: string): KnownAgent {
  const { address = '', peer } = readMultiaddr(via) ?? {}
  if (peer !== undefined) return { cloud: '', peer, addresses: [address] }
  throw new CliError('usage', `"${via}" is not the address of a cloud agent`, {
    hint: 'Write it as /ip4/192.0.2.7/tcp/4002/p2p/12D3Koo…, as "muster cloud show" prints it.',
  })
}
