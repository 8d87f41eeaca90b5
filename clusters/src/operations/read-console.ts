import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { openSealed } from '@muster/protocol/orders/sealed.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { ConsoleAnswer, type ConsoleQuestion, type ConsoleRequest } from '@muster/protocol/wire/consoles.ts'
import type { Deployment } from '@muster/protocol/wire/deployments.ts'
import { ConsoleError } from './console-error.ts'
import { findMachine } from './drain-machines.ts'

/** A machine whose console is to be read. */
export interface ConsoleWish {
  readonly clusterId: string
  /** `SERVICE-SLOT` or `SERVICE-SLOT@CLOUD`. */
  readonly machine: string
  /** Epoch milliseconds. */
  readonly now: number
  readonly signal?: AbortSignal | undefined
}

/** Below the most that agents take. They allow for clocks that differ. */
const VALID_MS = 45_000

/**
 * The last lines of a machine's console, as its cloud gives them. The coordinator passes them on and cannot read them.
 *
 * @throws {DeployError} no-such-machine, ambiguous-machine; {ConsoleError}; {ApiError} agent-silent, slow-down; {OrderError}
 */
export async function readConsole(
  { api, party }: Pick<OwnerClient, 'api' | 'party'>,
  wish: ConsoleWish,
): Promise<string> {
  const { clusterId, signal } = wish
  const deployment = await api.clusters.deployment(clusterId, { signal })
  const ask = async (request: ConsoleRequest) => (await api.clusters.console(clusterId, request, { signal })).answer
  return await askForConsole(party, deployment, ask, wish)
}

/**
 * The same on any way to the agent of the machine's cloud.
 *
 * @param ask - passes the question on, and gives the sealed answer
 * @throws {DeployError} no-such-machine, ambiguous-machine; {ConsoleError}; {OrderError}; what `ask` throws
 */
export async function askForConsole(
  party: Party,
  deployment: Pick<Deployment, 'clouds'>,
  ask: (request: ConsoleRequest) => Promise<string>,
  { clusterId, machine: wanted, now }: Omit<ConsoleWish, 'signal'>,
): Promise<string> {
  const { cloud, machine } = findMachine(deployment, wanted)
  const { service, slot, generation } = machine
  const question: ConsoleQuestion = {
    cluster: clusterId,
    machine: { service, cloud: cloud.name, slot, generation },
    sealing: party.keys.sealing,
    expiresAt: new Date(now + VALID_MS).toISOString(),
  }
  const signed = encodeBase64url(signStatement('console', question, party.signer))
  const sealed = await ask({ cloud: cloud.name, question: signed })
  const answer = decodeJson(ConsoleAnswer, await openSealed(party.identity, sealed))
  if (answer === undefined) {
    throw new OrderError(
      'protocol',
      'The agent of this cloud has answered in a format that this version does not know',
      {
        hint: 'Update the older of agent and command line or page.',
      },
    )
  }
  if (answer.type === 'console') return plainLines(answer.text)
  const { code, message, hint } = answer
  throw new ConsoleError(code, message, hint === undefined ? {} : { hint })
}

const ESCAPE = String.fromCharCode(27)
/** Sequences that color text, move the cursor or name a window (ECMA-48), the longest kind first. */
const SEQUENCES = new RegExp(`${ESCAPE}(?:\\[[0-?]*[ -/]*[@-~]|\\][^\\p{Cc}]*(?:\\p{Cc}\\\\?)?|[ -/]*[0-~])`, 'gu')

/** The text without whatever would steer the terminal that shows it: machines write to their consoles what they like. */
export function plainLines(text: string): string {
  return text.replaceAll(SEQUENCES, '').replaceAll(/[^\P{Cc}\n\t]|[\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, '')
}
