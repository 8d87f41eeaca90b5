import { join } from 'node:path'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { generateParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { openSealed, sealFor } from '@muster/protocol/orders/sealed.ts'
import { readStatement, signStatement } from '@muster/protocol/orders/statement.ts'
import { damagedData } from '@muster/protocol/stored/stored-error.ts'
import type { PartyKeys } from '@muster/protocol/wire/accounts/keyring.ts'
import { type MachineReply, Order, type SignedReply } from '@muster/protocol/wire/orders/order-messages.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { AgentKey } from '../machine/agent-key.ts'
import { readStateFile, writeStateFile } from '../machine/state-file.ts'
import { SEALING_KEY_FILE } from './orders-record.ts'
import { refusal } from './refusals.ts'

/** A decrypted order with a valid signature. */
export interface OpenedOrder {
  /** The signer's key. `nextOrders` checks whether it is authorized. */
  readonly by: string
  readonly order: Order
}

/** Decrypts orders and seals responses with the machine's private keys. */
export interface Envelopes {
  readonly keys: PartyKeys
  /** Returns undefined if the order is for another machine, was tampered with, or has an unknown version. */
  open(body: string): Promise<OpenedOrder | undefined>
  /** Signs a response and seals it to the client that sent the order. Lists that do not fit are dropped. */
  seal(client: PartyKeys, response: SignedReply): Promise<string>
}

/**
 * Loads this machine's keys: the agent key for signing, and a decryption key that is generated on first use.
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function openEnvelopes(stateDir: string, key: AgentKey, random: Random): Promise<Envelopes> {
  const party = await openMachineParty(stateDir, key, random)
  return {
    keys: party.keys,
    open: (body) => openOrder(party, body),
    seal: (client, response) => sealResponse(party, client, response),
  }
}

/** The same keys, for other messages than orders. @throws {AgentError} state-damaged, state-unusable */
export async function openMachineParty(stateDir: string, { privateKey }: AgentKey, random: Random): Promise<Party> {
  const path = join(stateDir, SEALING_KEY_FILE)
  const stored = (await readStateFile(path))?.trim()
  const sealing = stored ?? (await generateParty(random)).sealing
  if (stored === undefined) await writeStateFile(path, `${sealing}\n`)
  try {
    return await openParty({ signing: privateKey.export({ format: 'jwk' }).d ?? '', sealing })
  } catch {
    const hint = `Remove ${path}, restart the agent, and add your device again with "muster-agent pair --add".`
    throw damagedData(path, 'it does not contain an age key', hint)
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

async function sealResponse({ signer }: Party, client: PartyKeys, response: SignedReply): Promise<string> {
  const seal = (signed: SignedReply) => sealFor([client.sealing], signStatement('reply', signed, signer))
  try {
    return await seal(response)
  } catch (error) {
    if (!(error instanceof OrderError) || error.code !== 'too-large') throw error
    return seal({ ...response, reply: shortened(response.reply) })
  }
}

/** Strips the lists from a response that is too large. */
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
      return {
        ...reply,
        report: ['The report is too large to send. Run "muster-agent status" on the machine to see it.'],
      }
    case 'progress':
      return { ...reply, address: '', message: '' }
  }
}
