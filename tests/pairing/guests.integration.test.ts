import { createHash } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { admitGuests, readGuests } from '@muster/protocol/orders/guests.ts'
import { openMachine } from '@muster/protocol/orders/owned-machine.ts'
import { claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { parsePin } from '@muster/protocol/pairing/pin.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openClientOf, planAndApply } from '../running/own.ts'
import { createPairingWorld, type PairingWorld } from './pairing-world.ts'

let world: PairingWorld
beforeEach(async () => {
  world = await createPairingWorld()
})
afterEach(() => world.close())

function hostnameContext(name: string) {
  const text = `[amiconfig]\nplugins=hostname\n[hostname]\nhostname=${name}.example.org\n`
  return { context: { name, digest: createHash('sha256').update(text).digest('hex') }, text, isStrict: false }
}

/** Opens the first client of a new account. */
async function openNew(login: string): Promise<OwnerClient> {
  const client = await openClientOf(await world.signUp(login), `laptop of ${login}`)
  await world.during('the keyring', client.synchronize())
  return client
}

/** Alice has a machine; bob has an account. */
async function start() {
  const agent = await world.startAgent()
  const [alice, bob] = [await openNew('alice'), await openNew('bob')]
  const { signal } = new AbortController()
  const pin = await world.until('a PIN', () => agent.pins()[0])
  const request = { api: alice.api, pin: parsePin(pin), random: systemRandom, clock: world.clock, signal }
  const claimed = await world.during('the claim', claimMachine(request))
  await world.during('the handshake', claimed.connect())
  const owned = await world.during('the introduction', claimed.introduce(alice))
  const { machineId } = owned
  const speak = async (client: OwnerClient) => {
    const { value } = await client.api.machines.get(machineId)
    return openMachine(client, client.keysOf(value), { clock: world.clock, signal })
  }
  return { agent, alice, bob, owned, machineId, speak, shares: alice.api.machines.shares }
}

const isBob = ({ login }: { readonly login: string }) => login === 'bob'

test("a guest can apply a context to another user's machine until her permission or key is revoked", async () => {
  const { alice, bob, machineId, speak, shares } = await start()
  await shares.set(machineId, { with: 'bob', right: 'read' })
  await expect(speak(bob)).rejects.toMatchObject({ code: 'unknown-machine' })
  await shares.set(machineId, { with: 'bob', right: 'use' })
  await expect(speak(bob), 'the right alone').rejects.toMatchObject({ code: 'unknown-client' })
  expect(await admitGuests(alice, machineId, isBob)).toMatchObject([{ login: 'bob' }])

  const machine = await speak(bob)
  const applied = await world.during('the apply', planAndApply(machine, hostnameContext('by-bob')))
  expect(applied.summary.outcome).toBe('applied')
  expect(await readFile(join(world.root, 'etc/hostname'), 'utf8')).toContain('by-bob')
  const { history } = await world.during('the view', machine.inspect(['history']))
  expect(history).toMatchObject([{ by: 'bob', context: { name: 'by-bob' } }])

  await shares.end(machineId, 'bob')
  await expect(world.during('an order without the right', machine.inspect())).rejects.toMatchObject({
    code: 'not-found',
  })
  expect(await readGuests(alice, machineId)).toMatchObject({ users: [], former: [{ login: 'bob' }] })
  await admitGuests(alice, machineId, () => false)
  await shares.set(machineId, { with: 'bob', right: 'use' })
  await expect(world.during('an order without a key', machine.inspect())).rejects.toMatchObject({
    code: 'unknown-client',
  })
})

test('a transferred machine reports its owner, even if its agent was killed before saving that', async () => {
  const { agent, alice, bob, owned, machineId, speak, shares } = await start()
  await shares.set(machineId, { with: 'bob', right: 'own' })
  await admitGuests(alice, machineId, isBob)
  await bob.takeOver(machineId)
  const machine = await speak(bob)
  await world.during('the apply', planAndApply(machine, hostnameContext('of-bob')))
  await expect(world.during('the former owner', owned.inspect())).rejects.toMatchObject({ code: 'not-found' })
  const record = join(agent.stateDir, 'machine.json')
  const written = await readFile(record, 'utf8')
  expect(JSON.parse(written).owner).toEqual({ accountId: bob.accountId, login: 'bob' })

  await agent.stop()
  await writeFile(
    record,
    JSON.stringify({ ...JSON.parse(written), owner: { accountId: alice.accountId, login: 'alice' } }),
  )
  const again = await world.startAgent()
  await world.until('the new owner on the console', () =>
    again.serial().includes('belongs to bob') ? true : undefined,
  )
  expect(await world.during('the view', machine.inspect())).toMatchObject({ context: { name: 'of-bob' } })
  expect(await readFile(record, 'utf8')).toContain('"bob"')
})
