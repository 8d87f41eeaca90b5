import { openDeployments } from '@muster/cloud-agent/deployments/deployments.ts'
import { openEventBook } from '@muster/cloud-agent/exchange/event-book.ts'
import type { AskColleague } from '@muster/cloud-agent/owner/colleagues.ts'
import { createOrderDesk, type OrderDesk } from '@muster/cloud-agent/owner/order-desk.ts'
import { type OwnerKeyrings, openOwnerKeyrings } from '@muster/cloud-agent/owner/owner-keyrings.ts'
import { createOwnerService } from '@muster/cloud-agent/owner/owner-service.ts'
import { type AgentClient, createAgentClient } from '@muster/clusters/operations/agent-client.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { drawParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { AgentAnswer } from '@muster/protocol/wire/agent-questions.ts'
import type { Keyring } from '@muster/protocol/wire/keyring.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { CLUSTER, drawParties, machines, signOrder } from '../deployments/signed-deployment.ts'

export const OWNER = 'acc_01jd0000000000000000000000'
const random = createSeededRandom(21)
const WORK = { service: 'worker', seconds: 3600, idleSeconds: 0, unpricedSeconds: 0 }
/** What each cloud has taken today. */
const TODAY = { day: '2026-01-31', services: [{ ...WORK, money: [{ amount: 0.5, currency: 'EUR' }] }] }

/** A browser or command line with its own keys. */
export async function drawClient(): Promise<Party> {
  return openParty(await drawParty(random))
}

/** A version of who may give orders. */
export function keyringOf(version: number, clients: readonly Party[], accountId = OWNER): Keyring {
  const addedAt = '2026-01-31T12:00:00Z'
  return {
    accountId,
    version,
    clients: clients.map(({ keys }, index) => ({ ...keys, name: `laptop ${index}`, addedAt })),
  }
}

/** An agent with its own journal, which can be closed and opened again. */
export interface TestAgent {
  readonly peer: string
  readonly desk: OrderDesk
  readonly deployments: Awaited<ReturnType<typeof openDeployments>>
  readonly keyrings: OwnerKeyrings
  readonly events: ReturnType<typeof openEventBook>
  /** Passes amendments on until the signal aborts. */
  run(signal: AbortSignal): Promise<void>
}

/** Whose a cluster is, with the client that has deployed it. */
export interface TestOwner {
  readonly cluster: string
  readonly account: string
  readonly by: Party
}

/** The agents of the clouds `here` and `there`, whose cluster has a head and two workers here, and a worker there. */
export async function createOwnerWorld() {
  const clock = createVirtualClock()
  const coordinator = await drawParties()
  const [here, there] = [coordinator, { ...(await drawParties()), coordinator: coordinator.coordinator }]
  const client = await drawClient()
  const agents = new Map<string, TestAgent>()
  const silent = new Set<string>()
  const ask: AskColleague = async (cluster, colleague, question) => {
    const asked = new TextEncoder().encode(JSON.stringify(question))
    const asking = [...agents.keys()].find((peer) => peer !== colleague.peer) ?? ''
    if (silent.has(colleague.peer)) return undefined
    const answer = await agents
      .get(colleague.peer)
      ?.desk.answerColleague(cluster, asked, asking, new AbortController().signal)
    return (answer && decodeJson(AgentAnswer, answer)) as Awaited<ReturnType<typeof ask>> as never
  }

  const openAgent = async (parties: typeof here, facts: Map<string, unknown>): Promise<TestAgent> => {
    const changed = createBell()
    const journal = {
      factNames: (prefix: string) => [...facts.keys()].filter((name) => name.startsWith(prefix)),
      factOf: (name: string) => facts.get(name),
      saveFact: (name: string, value: unknown) => void facts.set(name, structuredClone(value)),
      removeFact: (name: string) => void facts.delete(name),
    }
    const recipient = { ...parties.recipient, coordinator: coordinator.recipient.coordinator }
    const keyrings = openOwnerKeyrings(journal, clock, () => OWNER)
    const deployments = await openDeployments({
      ...{ journal, recipient, log: silentLog, onChange: changed.ring },
      users: { refusalOf: () => undefined },
    })
    // What was told of clusters is not looked at after a restart.
    const noStore = {
      all: () => [],
      last: () => 0,
      add: () => undefined,
      remove: () => undefined,
      removeTo: () => undefined,
    }
    const events = openEventBook(noStore, (error) => {
      throw error
    })
    const { self } = recipient
    const desk = createOrderDesk({
      ...{ clock, journal, log: silentLog, self, keyrings, deployments, events, ask },
      coordinator: recipient.coordinator,
      now: () => clock.now(),
      heard: new Map(),
      ledger: () => ({ places: new Map(), former: new Map() }),
      answerConsole: async (question) => `${question}-of-${self.slice(-4)}`,
      roomFor: () => 'none',
      costsOf: () => [{ day: '2026-01-30', services: [] }, TODAY],
      reportOf: ({ cluster, revision }) => ({ cluster, revision, machines: [] }),
    })
    const service = createOwnerService({
      clock,
      changed,
      clusters: { network: () => undefined },
      deployments,
      desk,
      ask,
    })
    const agent: TestAgent = {
      ...{ peer: self, desk, deployments, keyrings, events },
      run: (signal) => service.run({ signal, ready: () => undefined }),
    }
    agents.set(self, agent)
    return agent
  }

  const journals = { here: new Map<string, unknown>(), there: new Map<string, unknown>() }
  const wanted = [machines('head', 1), machines('worker', 2), machines('worker', 1, 'there')]
  const deploy = async (
    revision: number,
    to: readonly TestAgent[] = [...agents.values()],
    isEnding = false,
    { cluster, account, by }: TestOwner = { cluster: CLUSTER, account: OWNER, by: client },
  ) => {
    const keyring = signKeyring(keyringOf(1, [by], account), by.signer)
    const [one, other] = [here.recipient.self, there.recipient.self]
    const order = await signOrder(coordinator, {
      ...{ revision, isEnding, machines: wanted, cluster, owner: account, keyring, agent: one, colleague: other },
      recipients: [here.sealing, there.sealing],
    })
    for (const { deployments, keyrings } of to) {
      await deployments.accept(order)
      keyrings.takeFrom(deployments.all().get(cluster))
    }
  }
  const speak = (agent: TestAgent, by = client, account = OWNER, skewMs = 0): AgentClient =>
    createAgentClient({
      ...{ signer: by.signer, account, agent: agent.peer, cluster: 'farm' },
      send: (order) => agent.desk.answer(order, new AbortController().signal),
      now: () => clock.now() + skewMs,
    })
  return {
    ...{ clock, client, silent, deploy, speak },
    openHere: () => openAgent(here, journals.here),
    openThere: () => openAgent(there, journals.there),
    /** Machines that an agent follows, in the order of the deployment. */
    countsAt: ({ deployments }: TestAgent) =>
      deployments
        .all()
        .get(CLUSTER)
        ?.machines.map(({ count }) => count),
  }
}

/** Numbers of workers, as an order names them. */
export function wantedWorkers(here: number, there: number, head = 1) {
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
