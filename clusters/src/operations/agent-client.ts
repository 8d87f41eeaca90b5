import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { type Signer, signStatement } from '@muster/protocol/orders/statement.ts'
import {
  type Amendment,
  type ClusterOrder,
  ClusterOrderAnswer,
  type ClusterRequest,
  type ClusterView,
} from '@muster/protocol/wire/cluster-orders.ts'
import type { ConsoleRequest } from '@muster/protocol/wire/consoles.ts'
import type { CloudDayCosts } from '@muster/protocol/wire/costs.ts'
import type { ClusterLogEntry } from '@muster/protocol/wire/deployments.ts'

/** A cluster as its owner speaks with it through one of its cloud agents. Every call may fail with an `OrderError`. */
export interface AgentClient {
  show(): Promise<ClusterView>
  /** Events of all clouds, in the order in which they happened. @param after - numbers of the last known ones, by cloud */
  events(after: Readonly<Record<string, number>>): Promise<readonly ClusterLogEntry[]>
  /** Machine time and money by cloud and day, oldest first. @param since - a day in UTC */
  costs(since: string): Promise<readonly CloudDayCosts[]>
  /** Asks for the console of a machine, see `askForConsole`. @returns the sealed answer */
  console(request: ConsoleRequest): Promise<string>
  /** Changes what was seen. @throws {OrderError} refused - also when it is no longer what was seen */
  amend(seen: ClusterView, change: Amendment['change']): Promise<ClusterView>
}

/** Dependencies of `createAgentClient`. */
export interface AgentClientDeps {
  /** Of a client of the owner. */
  readonly signer: Signer
  /** Account that the client and the cluster belong to. */
  readonly account: string
  /** PeerId of the agent. */
  readonly agent: string
  /** Name or id. */
  readonly cluster: string
  /** Asks the agent, whose key the connection has proven. */
  send(order: Uint8Array): Promise<Uint8Array>
  /** Epoch milliseconds. */
  now(): number
}

/** An order is obeyed for so long: clocks differ by a little, and the way takes seconds. */
const LIFE_MS = 5 * 60_000

/** Speaks with an agent. Nothing is sent before the first call. */
export function createAgentClient({ signer, account, agent, cluster, send, now }: AgentClientDeps): AgentClient {
  let last = 0

  const ask = async (request: ClusterRequest): Promise<ClusterOrderAnswer> => {
    last = Math.max(last + 1, now())
    const expiresAt = new Date(now() + LIFE_MS).toISOString()
    const order: ClusterOrder = { agent, account, cluster, number: last, expiresAt, request }
    const answer = decodeJson(ClusterOrderAnswer, await send(signStatement('cluster-order', order, signer)))
    if (answer !== undefined) return answer
    throw new OrderError('protocol', 'The cloud agent sent an answer that this version does not know', {
      hint: 'Update the older of agent and command line.',
    })
  }

  /** Another command of this client may have been faster; what was refused was not done. */
  const askTwice = async (request: ClusterRequest) => {
    const answer = await ask(request)
    return answer.type === 'refused' && answer.code === 'repeated' ? await ask(request) : answer
  }

  return {
    async show() {
      const answer = await askTwice({ type: 'show' })
      if (answer.type === 'view') return answer.view
      throw unfit(answer)
    },
    async events(after) {
      const answer = await askTwice({ type: 'events', after })
      if (answer.type === 'events') return answer.events
      throw unfit(answer)
    },
    async costs(since) {
      const answer = await askTwice({ type: 'costs', since })
      if (answer.type === 'costs') return answer.days
      throw unfit(answer)
    },
    async console(request) {
      const answer = await askTwice({ type: 'console', ...request })
      if (answer.type === 'console') return answer.answer
      throw unfit(answer)
    },
    async amend({ id, deployment, amendment: seen, replacements }, wish) {
      const { revision } = deployment
      const change =
        wish.type === 'end' || replacements === undefined ? wish : { ...wish, replacedBefore: replacements }
      const amendment: Amendment = { cluster: id, revision, number: Math.max(seen + 1, now()), change }
      const signed = encodeBase64url(signStatement('amendment', amendment, signer))
      const answer = await askTwice({ type: 'amend', after: seen, amendment: signed })
      if (answer.type === 'view') return answer.view
      throw unfit(answer)
    },
  }
}

function unfit(answer: ClusterOrderAnswer): OrderError {
  if (answer.type !== 'refused') return new OrderError('protocol', 'The cloud agent sent an unexpected answer')
  const { code, message, hint } = answer
  const options = { ...(hint === undefined ? {} : { hint }), details: { reason: code } }
  return new OrderError(code === 'unknown-client' ? 'unknown-client' : 'refused', message, options)
}
