import { expect, test } from 'vitest'
import {
  type BastionCluster,
  formatKeys,
  formatRoutes,
  parseRoutes,
  planRoutes,
} from '../../src/bastion/bastion-tables.ts'
import { type InstanceRecord, newRecord } from '../../src/lifecycle/instance-record.ts'

const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`

function cluster(owner: string, name: string, ...keys: string[]): BastionCluster {
  return {
    ...{ cluster: `clu_${owner}`, name: 'lab', owner },
    definition: {
      services: [
        { name: 'head', kind: 'singleton', access: 'public' },
        { name: 'database', kind: 'singleton' },
      ],
      clouds: [{ name: 'site' }],
    },
    roster: { users: [{ name, keys, admin: false, uid: 1000 }], former: [] },
  }
}

function routesOf(
  reported: string[] | undefined,
  previous = '',
  generation = 1,
  change: Partial<InstanceRecord> = {},
  instance: object = {},
): string {
  const slot = { service: 'head', cloud: 'site', slot: 0, generation }
  const record = newRecord({ cluster: 'c', slot, specHash: '', size: { flavor: '', cpus: 1, memoryMiB: 1 } }, 0)
  const routes = planRoutes(parseRoutes(previous), {
    records: [{ ...record, isSingleton: true, phase: 'joined', instance: 'i', address: '10.0.0.99', ...change }],
    deploymentOf: () => ({ ...cluster('ada', 'ada'), network: { range: '198.18.0.0/15' } as never }),
    instanceOf: () => reported && { addresses: reported, ...instance },
    owner: 'ada',
    ownAddresses: ['10.0.0.2'],
  })
  return formatRoutes(routes)
}

test("a guest who lists the owner's key, in a cluster of the same name, neither hides nor gets the owner's", () => {
  const text = formatKeys([cluster('eve', 'eve', `${KEY} x`), cluster('ada', 'ada', KEY)], 'ada')
  expect(text.replace(/[0-9a-f]{32}/, 'ID')).toBe(
    `restrict,command="/bin/sh /usr/local/libexec/muster-relay ID eve@clu_eve ada@lab" ${KEY}\n`,
  )
})

test('a signed roster cannot add options, lines or commands', () => {
  const hostile = [
    cluster('eve', 'eve', `pty ${KEY}`, `${KEY}\n${KEY}`),
    ...['$(id)', '$(id)x'].map((name) => cluster('eve', name, KEY)),
  ]
  expect(formatKeys(hostile, 'ada')).toBe('')
})

test("a head's address comes from the cloud, and outlasts a restart of the agent but not the head", () => {
  const known = routesOf(['10.0.0.5'])
  expect(known).toMatch(/^head-0\.lab 10\.0\.0\.5 /)
  expect(routesOf(undefined, known)).toBe(known)
  expect(routesOf(undefined, known, 2)).toBe('')
})

test.each(['10.0.0.2', '127.0.0.1', '169.254.169.254'])('no route leads to %s', (address) => {
  expect(routesOf([address])).toBe('')
})

test.each<Partial<InstanceRecord>>([
  { slot: { service: 'database', cloud: 'site', slot: 0, generation: 1 } },
  { phase: 'deleting' },
])('no route leads to a machine that is private or no member: %j', (change) => {
  expect(routesOf(['10.0.0.5'], '', 1, change)).toBe('')
})

test('no route leads to an address in the overlay, which any other host may have in the cloud', () => {
  expect(routesOf(['198.18.0.1', '10.0.0.5'])).toContain(' 10.0.0.5 ')
})

test("the route to a machine behind another host leads to its forwarded port, not to that host's ssh", () => {
  expect(routesOf(['10.0.0.5'], '', 1, {}, { forwarded: { port: 2200 } })).toContain(' 10.0.0.5:2200 ')
})
