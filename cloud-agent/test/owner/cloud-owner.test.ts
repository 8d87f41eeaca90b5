import { takeAnswer } from '@muster/cloud-agent/exchange/take-answer.ts'
import { openCloudOwner } from '@muster/cloud-agent/owner/cloud-owner.ts'
import { openOwnerKeyrings } from '@muster/cloud-agent/owner/owner-keyrings.ts'
import { openSignedUsers } from '@muster/cloud-agent/owner/signed-users.ts'
import { EMPTY_LEDGER } from '@muster/cloud-agent/places/ledger.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { drawClient, keyringOf, OWNER } from './owner-world.ts'

const BOB = 'acc_01jd0000000000000000000009'
const CLOUD = `cld_${'1'.repeat(26)}`
const AGENT = { owner: OWNER, cloudId: CLOUD, token: 'msc_first' }

/** The cloud belongs to `OWNER`, whose laptop offers it to bob; he has a phone. */
async function start() {
  const [laptop, phone] = [await drawClient(), await drawClient()]
  const facts = new Map<string, unknown>()
  const journal = {
    factNames: (prefix: string) => [...facts.keys()].filter((name) => name.startsWith(prefix)),
    factOf: (name: string) => facts.get(name),
    saveFact: (name: string, value: unknown) => void facts.set(name, structuredClone(value)),
    removeFact: (name: string) => void facts.delete(name),
  }
  const open = (agent = AGENT) => {
    const owner = openCloudOwner(agent, journal, silentLog)
    const keyrings = openOwnerKeyrings(journal, createVirtualClock(), owner.id)
    const signedUsers = openSignedUsers({ journal, keyrings, cloudId: CLOUD, log: silentLog, owner: owner.id })
    return { owner, keyrings, signedUsers }
  }
  const list = (version: number, by: Party, change: object = {}) => {
    const users = [{ account: 'carol', allowance: {} }]
    const value = { accountId: OWNER, cloudId: CLOUD, version, users, ...change }
    return encodeBase64url(signStatement('cloud-access', value, by.signer))
  }
  const offer = (version: number, by = laptop, change: object = {}) =>
    list(version, by, { heir: { accountId: BOB, login: 'bob', clients: [phone.keys] }, ...change })
  const accept = (version: number, by = phone, account = BOB) => {
    const accepted = { cloudId: CLOUD, offer: version, keyring: keyringOf(1, [by], account) }
    return encodeBase64url(signStatement('take-over', accepted, by.signer))
  }
  const agent = open()
  agent.keyrings.take([signKeyring(keyringOf(1, [laptop]), laptop.signer)])
  const handOver = (offered: string, takeOver: string) => agent.owner.handOver({ offer: offered, takeOver }, agent)
  return { laptop, phone, agent, open, list, offer, accept, handOver }
}

test('only what the owner has offered and the heir has accepted gives the cloud another owner', async () => {
  const { phone, agent, list, offer, accept, handOver, laptop } = await start()
  handOver(list(1, laptop), accept(1))
  handOver(offer(2, phone), accept(2))
  handOver(offer(2), accept(2, laptop))
  handOver(offer(3), accept(2))
  handOver(offer(4), accept(4, phone, OWNER))
  handOver('bm9uZQ', 'bm9uZQ')
  expect(agent.owner.id()).toBe(OWNER)
  handOver(offer(5), accept(5))
  expect(agent.owner.id()).toBe(BOB)
})

test('the new owner alone lets others in, also after a restart, until the agent is enrolled anew', async () => {
  const { laptop, phone, agent, open, list, offer, accept, handOver } = await start()
  agent.signedUsers.take(list(1, laptop))
  handOver(offer(2), accept(2))
  expect(agent.signedUsers.all()).toEqual([])
  const { owner, signedUsers } = open()
  expect(owner.id()).toBe(BOB)
  signedUsers.take(list(3, laptop))
  expect(signedUsers.all()).toEqual([])
  signedUsers.take(list(4, phone, { accountId: BOB }))
  expect(signedUsers.all()).toMatchObject([{ account: 'carol' }])
  expect(open({ ...AGENT, token: 'msc_second' }).owner.id()).toBe(OWNER)
})

test('an offer that was accepted once does not count again after the cloud has come back', async () => {
  const { laptop, phone, agent, offer, accept, handOver } = await start()
  const [first, accepted] = [offer(1), accept(1)]
  handOver(first, accepted)
  const back = { accountId: BOB, heir: { accountId: OWNER, login: 'owner', clients: [laptop.keys] } }
  handOver(offer(2, phone, back), accept(2, laptop, OWNER))
  expect(agent.owner.id()).toBe(OWNER)
  handOver(first, accepted)
  expect(agent.owner.id()).toBe(OWNER)
})

test('clients that the coordinator has made up for the heir before count no longer', async () => {
  const { phone, agent, list, offer, accept, handOver } = await start()
  const stranger = await drawClient()
  const madeUp = signKeyring(keyringOf(9, [stranger], BOB), stranger.signer)
  agent.keyrings.takeFrom({ owner: BOB, keyring: madeUp })
  agent.keyrings.take([madeUp])
  expect(handOver(offer(1), accept(1))).toBe(true)
  agent.signedUsers.take(list(2, stranger, { accountId: BOB }))
  expect(agent.signedUsers.all()).toEqual([])
  expect(agent.keyrings.seenOf([])).toEqual([{ account: BOB, version: 1 }])
  agent.signedUsers.take(list(3, phone, { accountId: BOB }))
  expect(agent.signedUsers.all()).toHaveLength(1)
})

test('an agent that was away follows its new owner, though the client that has signed the offer is gone', async () => {
  const { laptop, agent, offer, accept } = await start()
  const desk = await drawClient()
  const take = (takeOver: string, keyrings: string[] = []) =>
    takeAnswer(
      { isEnabled: true, deployments: [], ended: [], newOwner: { offer: offer(1), takeOver }, keyrings },
      {
        ...agent,
        deployments: { accept: async () => undefined, all: () => new Map(), forget: () => undefined },
        keeper: { ledger: () => EMPTY_LEDGER },
        events: { add: () => undefined },
        refusals: new Map(),
        log: silentLog,
        now: () => 0,
      },
    )
  expect(await take(accept(1, desk)), 'it rests before it asks again').toBe(false)
  expect(agent.owner.id()).toBe(OWNER)
  const withoutLaptop = signKeyring(keyringOf(2, [desk]), laptop.signer)
  expect(await take(accept(1), [withoutLaptop])).toBe(true)
  expect(agent.owner.id()).toBe(BOB)
})
