import { type AgentClient, createAgentClient } from '@muster/clusters/operations/agent-client.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { PeerResponse } from '@muster/protocol/wire/clusters/peer-agents.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { type OwnerKeyrings, openOwnerKeyrings } from '../../src/access/owner-keyrings.ts'
import { openDeployments } from '../../src/deployments/deployments.ts'
import { openEventLog } from '../../src/events/event-log.ts'
import type { SendToPeer } from '../../src/mesh/peer-agents.ts'
import { createOrderHandler, type OrderHandler } from '../../src/orders/order-handler.ts'
import { createOrderService } from '../../src/orders/order-service.ts'
import { CLUSTER, drawClient, drawParties, machines, OWNER, signOrder } from '../deployments/signed-deployment.ts'

const WORK = { service: 'worker', seconds: 3600, idleSeconds: 0, unpricedSeconds: 0 }
/** Today's costs in each cloud. */
const TODAY = { day: '2026-01-31', services: [{ ...WORK, money: [{ amount: 0.5, currency: 'EUR' }] }] }

/** An agent with its own journal, which can be reopened. */
export interface TestAgent {
  readonly peer: string
  readonly orderHandler: OrderHandler
  readonly deployments: Awaited<ReturnType<typeof openDeployments>>
  readonly keyrings: OwnerKeyrings
  readonly events: ReturnType<typeof openEventLog>
  /** Forwards amendments until the signal aborts. */
  run(signal: AbortSignal): Promise<void>
}

/** A cluster's owner and the client that deployed it. */
export interface TestOwner {
  readonly cluster: string
  readonly account: string
  readonly by: Party
}

/** The agents of the clouds `here` (a head and two workers) and `there` (one worker). */
export async function createOwnerWorld() {
  const clock = createVirtualClock()
  const coordinator = await drawParties()
  const [here, there] = [coordinator, { ...(await drawParties()), coordinator: coordinator.coordinator }]
  const client = await drawClient()
  const agents = new Map<string, TestAgent>()
  const silent = new Set<string>()
  const sendToPeer: SendToPeer = async (cluster, peerAgent, request) => {
    const sent = new TextEncoder().encode(JSON.stringify(request))
    const requesting = [...agents.keys()].find((peer) => peer !== peerAgent.peer) ?? ''
    if (silent.has(peerAgent.peer)) return undefined
    const response = await agents
      .get(peerAgent.peer)
      ?.orderHandler.handlePeerRequest(cluster, sent, requesting, new AbortController().signal)
    return (response && decodeJson(PeerResponse, response)) as Awaited<ReturnType<typeof sendToPeer>> as never
  }

  const openAgent = async (parties: typeof here, entries: Map<string, unknown>): Promise<TestAgent> => {
    const changeNotifier = createNotifier()
    const journal = {
      entryKeys: (prefix: string) => [...entries.keys()].filter((name) => name.startsWith(prefix)),
      getEntry: (name: string) => entries.get(name),
      setEntry: (name: string, value: unknown) => void entries.set(name, structuredClone(value)),
      deleteEntry: (name: string) => void entries.delete(name),
    }
    const { recipient } = parties
    const keyrings = openOwnerKeyrings(journal, clock, () => OWNER)
    const deployments = await openDeployments({
      ...{ journal, recipient, keyrings, clock, log: silentLog, onChange: changeNotifier.notify },
      users: { whyAccessDenied: () => undefined },
    })
    // These tests do not read events after a restart.
    const noStore = {
      all: () => [],
      last: () => 0,
      add: () => undefined,
      remove: () => undefined,
      removeTo: () => undefined,
    }
    const events = openEventLog(noStore, (error) => {
      throw error
    })
    const { self } = recipient
    const orderHandler = createOrderHandler({
      ...{ clock, journal, log: silentLog, self, keyrings, deployments, events, sendToPeer },
      now: () => clock.now(),
      peerReports: new Map(),
      state: () => ({ records: new Map(), orphans: new Map() }),
      handleConsole: async (request) => `${request}-of-${self.slice(-4)}`,
      capacityFor: () => 'none',
      costsOf: () => [{ day: '2026-01-30', services: [] }, TODAY],
      buildClusterReport: ({ cluster, revision }) => ({ cluster, revision, machines: [] }),
    })
    const service = createOrderService({
      clock,
      changeNotifier,
      clusterNodes: { network: () => undefined },
      deployments,
      orderHandler,
      sendToPeer,
    })
    const agent: TestAgent = {
      ...{ peer: self, orderHandler, deployments, keyrings, events },
      run: (signal) => service.run({ signal, ready: () => undefined }),
    }
    agents.set(self, agent)
    return agent
  }

  const journals = { here: new Map<string, unknown>(), there: new Map<string, unknown>() }
  const desired = [machines('head', 1), machines('worker', 2), machines('worker', 1, 'there')]
  const deploy = async (
    revision: number,
    to: readonly TestAgent[] = [...agents.values()],
    isEnding = false,
    { cluster, account, by }: TestOwner = { cluster: CLUSTER, account: OWNER, by: client },
  ) => {
    const [one, other] = [here.recipient.self, there.recipient.self]
    const order = await signOrder(coordinator, {
      ...{ revision, isEnding, machines: desired, cluster, owner: account, by, agent: one, peerAgent: other },
      recipients: [here.sealing, there.sealing],
    })
    for (const { deployments } of to) await deployments.accept(order)
  }
  const speak = (agent: TestAgent, by = client, account = OWNER, skewMs = 0): AgentClient =>
    createAgentClient({
      ...{ signer: by.signer, account, agent: agent.peer, cluster: 'farm' },
      send: (order) => agent.orderHandler.handle(order, new AbortController().signal),
      now: () => clock.now() + skewMs,
    })
  return {
    ...{ clock, client, silent, deploy, speak },
    openHere: () => openAgent(here, journals.here),
    openThere: () => openAgent(there, journals.there),
    /** An agent's desired machine counts, in deployment order. */
    countsAt: ({ deployments }: TestAgent) =>
      deployments
        .all()
        .get(CLUSTER)
        ?.machines.map(({ count }) => count),
  }
}

/** Builds an amendment that sets the worker counts. */
export function desiredWorkers(here: number, there: number, head = 1) {
  const machinesOf = (service: string, cloud: string, count: number) => ({ service, cloud, count })
  return {
    type: 'machines' as const,
    machines: [
      machinesOf('head', 'here', head),
      machinesOf('worker', 'here', here),
      machinesOf('worker', 'there', there),
    ],
    drained: [],
  }
}
