import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import type { Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { openCloudOwner } from '../../src/access/cloud-owner.ts'
import { openOwnerKeyrings } from '../../src/access/owner-keyrings.ts'
import { openSignedUsers } from '../../src/access/signed-users.ts'
import { applyResponse } from '../../src/coordinator-sync/apply-response.ts'
import { EMPTY_STATE } from '../../src/lifecycle/agent-state.ts'
import { drawClient, keyringOf, OWNER } from '../deployments/signed-deployment.ts'

const BOB = 'acc_01jd0000000000000000000009'
const CLOUD = `cld_${'1'.repeat(26)}`
const AGENT = { owner: OWNER, cloudId: CLOUD, token: 'msc_first' }

/** `OWNER` owns the cloud and offers it to Bob from a laptop. Bob's client is a phone. */
async function start() {
  const [laptop, phone] = [await drawClient(), await drawClient()]
  const entries = new Map<string, unknown>()
  const journal = {
    entryKeys: (prefix: string) => [...entries.keys()].filter((name) => name.startsWith(prefix)),
    getEntry: (name: string) => entries.get(name),
    setEntry: (name: string, value: unknown) => void entries.set(name, structuredClone(value)),
    deleteEntry: (name: string) => void entries.delete(name),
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
  const pendingTransfer = (version: number, by = laptop, change: object = {}) =>
    list(version, by, { heir: { accountId: BOB, login: 'bob', clients: [phone.keys] }, ...change })
  const accept = (version: number, by = phone, account = BOB) => {
    const accepted = { cloudId: CLOUD, transferVersion: version, keyring: keyringOf(1, [by], account) }
    return encodeBase64url(signStatement('take-over', accepted, by.signer))
  }
  const agent = open()
  agent.keyrings.apply([signKeyring(keyringOf(1, [laptop]), laptop.signer)])
  const applyTransfer = (received: string, takeOver: string) =>
    agent.owner.applyTransfer({ accessList: received, takeOver }, agent)
  return { laptop, phone, agent, open, list, pendingTransfer, accept, applyTransfer }
}

test('ownership changes only when the owner has offered the transfer and the recipient has accepted it', async () => {
  const { phone, agent, list, pendingTransfer, accept, applyTransfer, laptop } = await start()
  applyTransfer(list(1, laptop), accept(1))
  applyTransfer(pendingTransfer(2, phone), accept(2))
  applyTransfer(pendingTransfer(2), accept(2, laptop))
  applyTransfer(pendingTransfer(3), accept(2))
  applyTransfer(pendingTransfer(4), accept(4, phone, OWNER))
  applyTransfer('bm9uZQ', 'bm9uZQ')
  expect(agent.owner.id()).toBe(OWNER)
  applyTransfer(pendingTransfer(5), accept(5))
  expect(agent.owner.id()).toBe(BOB)
})

test('only the new owner can grant access, even after a restart, until the agent is re-enrolled', async () => {
  const { laptop, phone, agent, open, list, pendingTransfer, accept, applyTransfer } = await start()
  agent.signedUsers.apply(list(1, laptop))
  applyTransfer(pendingTransfer(2), accept(2))
  expect(agent.signedUsers.all()).toEqual([])
  const { owner, signedUsers } = open()
  expect(owner.id()).toBe(BOB)
  signedUsers.apply(list(3, laptop))
  expect(signedUsers.all()).toEqual([])
  signedUsers.apply(list(4, phone, { accountId: BOB }))
  expect(signedUsers.all()).toMatchObject([{ account: 'carol' }])
  expect(open({ ...AGENT, token: 'msc_second' }).owner.id()).toBe(OWNER)
})

test('an accepted transfer cannot be replayed after the cloud is transferred back', async () => {
  const { laptop, phone, agent, pendingTransfer, accept, applyTransfer } = await start()
  const [first, accepted] = [pendingTransfer(1), accept(1)]
  applyTransfer(first, accepted)
  const back = { accountId: BOB, heir: { accountId: OWNER, login: 'owner', clients: [laptop.keys] } }
  applyTransfer(pendingTransfer(2, phone, back), accept(2, laptop, OWNER))
  expect(agent.owner.id()).toBe(OWNER)
  applyTransfer(first, accepted)
  expect(agent.owner.id()).toBe(OWNER)
})

test('a transfer discards clients that the coordinator forged for the recipient earlier', async () => {
  const { phone, agent, list, pendingTransfer, accept, applyTransfer } = await start()
  const stranger = await drawClient()
  const madeUp = signKeyring(keyringOf(9, [stranger], BOB), stranger.signer)
  agent.keyrings.advance(keyringOf(9, [stranger], BOB))
  agent.keyrings.apply([madeUp])
  expect(applyTransfer(pendingTransfer(1), accept(1))).toBe(true)
  agent.signedUsers.apply(list(2, stranger, { accountId: BOB }))
  expect(agent.signedUsers.all()).toEqual([])
  expect(agent.keyrings.latestVersions()).toContainEqual({ account: BOB, version: 1 })
  agent.signedUsers.apply(list(3, phone, { accountId: BOB }))
  expect(agent.signedUsers.all()).toHaveLength(1)
})

test('an agent that was offline accepts its new owner even if the client that signed the offer has been removed', async () => {
  const { laptop, agent, pendingTransfer, accept } = await start()
  const orderHandler = await drawClient()
  const apply = (takeOver: string, keyrings: string[] = []) =>
    applyResponse(
      { isEnabled: true, deployments: [], ended: [], newOwner: { accessList: pendingTransfer(1), takeOver }, keyrings },
      {
        ...agent,
        volumes: { reports: () => [] },
        deployments: {
          accept: async () => undefined,
          all: () => new Map(),
          forget: () => undefined,
        },
        reconciler: { state: () => EMPTY_STATE },
        events: { add: () => undefined },
        deploymentRejections: new Map(),
        log: silentLog,
        now: () => 0,
      },
    )
  expect(await apply(accept(1, orderHandler)), 'it rests before it asks again').toBe(false)
  expect(agent.owner.id()).toBe(OWNER)
  const withoutLaptop = signKeyring(keyringOf(2, [orderHandler]), laptop.signer)
  expect(await apply(accept(1), [withoutLaptop])).toBe(true)
  expect(agent.owner.id()).toBe(BOB)
})
