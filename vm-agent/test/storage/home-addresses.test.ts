import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import {
  createHomeAddresses,
  type HomeAddressDeps,
  loadClients,
  serverAddress,
} from '../../src/storage/home-addresses.ts'
import { makeTree } from '../apply/tree-fixture.ts'
import { runInNamespaces } from '../run-in-namespaces.ts'

test('a new server admits only single addresses that its own cluster has saved, and only for a while', async () => {
  const clients = ['10.0.0.7', '*', '10.0.0.0/8'].map((address) => ({ peer: address, address }))
  const path = join(makeTree({ saved: JSON.stringify({ cluster: 'lab', clients }) }), 'saved')
  const loaded = await loadClients(path, 'lab', 5)
  expect([...loaded.values()]).toEqual([{ address: '10.0.0.7', seenAt: 5, expiresAt: undefined }])
  expect((await loadClients(path, 'other', 5)).size).toBe(0)
})

test("a client follows only the newest living machine of the home's service", () => {
  const member = (service: string, generation: number, address: string, status = 'alive') => ({
    ...{ slot: { service, generation }, address, status },
  })
  const addressAmong = (...members: unknown[]) =>
    serverAddress(
      { definition: () => undefined, members: () => members } as unknown as Parameters<typeof serverAddress>[0],
      'home',
    )
  const others = [member('home', 1, '10.0.0.1'), member('worker', 9, '10.0.0.9'), member('home', 3, '10.0.0.3', 'left')]
  expect(addressAmong(...others, member('home', 2, '10.0.0.2'))).toBe('10.0.0.2')
  expect(addressAmong(member('home', 1, 'example.org'))).toBeUndefined()
})

test("on the cluster's network, a client takes no server's word for its address", () => {
  const network = { range: '198.18.0.0/15', blocks: [{ service: 'home', offset: 16, firstSlot: 0, size: 8 }] }
  const members = () => [{ slot: { service: 'home' }, address: '10.0.0.1', status: 'alive' }]
  expect(serverAddress({ definition: () => ({ network }), members } as never, 'home')).toBe('198.18.0.16')
})

test("a client's connections leave the address of a former server, even if that takes a retry", {
  tags: ['root', 'namespaces'],
}, async () => {
  const [former, redirection] = ['10.0.0.1', '10.0.0.1 to fd00::2']
  const events = await runInNamespaces(join(import.meta.dirname, 'home-client-entry.ts'))
  expect(events).toEqual([former, former, former, redirection, former, redirection, '[fd00::2]'])
})

/**
 * Runs a home's server for one round for each list of members.
 * @returns the addresses in its exports file whenever it has reloaded them
 */
async function exportsOf(rounds: readonly (readonly object[])[], { setup = {}, failures = 0, saved = '' } = {}) {
  const mount = makeTree({ 'state/nfs/clients.json': saved })
  const file = join(mount, 'exports')
  const stop = new AbortController()
  const reloads: string[][] = []
  let round = 0
  const server = { cloud: 'a', volumes: [{ name: 'home', mount }], home: { type: 'server', volume: 'home' }, ...setup }
  const sleep = async () => {
    round += 1
    if (round === rounds.length) stop.abort()
  }
  const deps = {
    ...{
      clock: { ...createVirtualClock(), sleep },
      log: silentLog,
      changed: { ...createNotifier(), next: async () => stop.abort() },
    },
    setup: () => server,
    mesh: () => ({ cluster: 'lab', members: () => rounds[round] }),
    async run(argv: readonly string[]) {
      if (argv.join(' ') !== 'exportfs -r') return ''
      reloads.push(readFileSync(file, 'utf8').match(/(?<= )\S+(?=\()/g) ?? [])
      return reloads.length > failures ? '' : undefined
    },
  }
  await createHomeAddresses(deps as unknown as HomeAddressDeps, file).run({
    signal: stop.signal,
    ready: () => undefined,
  })
  return existsSync(file) ? reloads : undefined
}

const memberAt = (address: string, cloud = 'a') => ({
  ...{ peer: address, address, status: 'alive', slot: { cloud }, certificateExpiresAt: 2 ** 50 },
})
const [first, second] = [memberAt('192.0.2.1'), memberAt('192.0.2.2')]

test('a member that is gone loses the home, even the last one', async () => {
  expect(await exportsOf([[first, second], [second], [second], []])).toEqual([
    [first.address, second.address],
    [second.address],
    [],
  ])
})

test('exports are reloaded until that succeeds', async () => {
  expect(await exportsOf([[first], [first], [first]], { failures: 1 })).toEqual([[first.address], [first.address]])
})

test("neither another cluster's clients nor another cloud's address in the server's own subnet get the home", async () => {
  const saved = JSON.stringify({ cluster: 'earlier', clients: [second] })
  expect(await exportsOf([[first, memberAt('127.0.0.7', 'b')]], { saved })).toEqual([[first.address]])
})

test.each([{ network: { range: '198.18.0.0/15' } }, { home: { type: 'local', volume: 'home' } }])(
  'a machine with %j exports nothing to native addresses',
  async (setup) => {
    expect(await exportsOf([[first]], { setup })).toBeUndefined()
  },
)
