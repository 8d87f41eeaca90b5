import { join } from 'node:path'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { drawParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { openSealed, sealFor } from '@muster/protocol/orders/sealed.ts'
import { readStatement, signStatement } from '@muster/protocol/orders/statement.ts'
import type { PartyKeys } from '@muster/protocol/wire/keyring.ts'
import { type MachineReply, Order, type SignedReply } from '@muster/protocol/wire/order-messages.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { AgentKey } from '../machine/agent-key.ts'
import { damagedFile, readStateFile, writeStateFile } from '../machine/state-file.ts'
import { SEALING_KEY_FILE } from './orders-record.ts'
import { refusal } from './refusals.ts'

/** An order as its client has signed it. */
export interface OpenedOrder {
  /** Signing key. Whether it may give orders here is checked by `nextOrders`. */
  readonly by: string
  readonly order: Order
}

/** Opens orders and seals answers with the secret keys of the machine. */
export interface Envelopes {
  readonly keys: PartyKeys
  /** Undefined: not for this machine, altered on its way, or of a version that it does not know. */
  open(body: string): Promise<OpenedOrder | undefined>
  /** Signs an answer and seals it to the client of the order; lists that do not fit are left out. */
  seal(client: PartyKeys, answer: SignedReply): Promise<string>
}

/**
 * Envelopes of this machine: it signs with the key of the agent, and opens with a key that is made at the first need.
 *
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function openEnvelopes(stateDir: string, key: AgentKey, random: Random): Promise<Envelopes> {
  const party = await openMachineParty(stateDir, key, random)
  return {
    keys: party.keys,
    open: (body) => openOrder(party, body),
    seal: (client, answer) => sealAnswer(party, client, answer),
  }
}

async function openMachineParty(stateDir: string, { privateKey }: AgentKey, random: Random): Promise<Party> {
  const path = join(stateDir, SEALING_KEY_FILE)
  const stored = (await readStateFile(path))?.trim()
  const sealing = stored ?? (await drawParty(random)).sealing
  if (stored === undefined) await writeStateFile(path, `${sealing}\n`)
  try {
    return await openParty({ signing: privateKey.export({ format: 'jwk' }).d ?? '', sealing })
  } catch (cause) {
    const hint = `Remove ${path}, restart the agent, and make this machine known again: muster-agent pair --add`
    throw damagedFile(path, 'it holds no age key', { cause, hint })
  }
}

async function openOrder(party: Party, body: string): Promise<OpenedOrder | undefined> {
  try {
    const { by, value } = readStatement('order', Order, await openSealed(party.identity, body))
    return { by, order: value }
  } catch (error) {
    if (!(error instanceof OrderError)) throw error
    return undefined
  }
}

async function sealAnswer({ signer }: Party, client: PartyKeys, answer: SignedReply): Promise<string> {
  const seal = (signed: SignedReply) => sealFor([client.sealing], signStatement('reply', signed, signer))
  try {
    return await seal(answer)
  } catch (error) {
    if (!(error instanceof OrderError) || error.code !== 'too-large') throw error
    return seal({ ...answer, reply: shortened(answer.reply) })
  }
}

/** The outcome without its lists, for an answer that does not fit. */
function shortened(reply: MachineReply): MachineReply {
  switch (reply.type) {
    case 'view': {
      const { history: _, undo: __, hardware: ___, ...rest } = reply
      return rest
    }
    case 'planned':
      return refusal('plan-too-large')
    case 'refused':
      return { ...reply, diagnostics: [] }
    case 'finished':
      return { ...reply, report: ['The report is too large to be sent; see it on the machine: muster-agent status'] }
    case 'progress':
      return { ...reply, address: '', message: '' }
  }
}
