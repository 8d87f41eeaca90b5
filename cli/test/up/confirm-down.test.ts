import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { instanceName } from '@muster/clouds/cloud/instance-name.ts'
import { sealBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { type GatewayRecord, saveGatewayRecord } from '@muster/gateway/access/gateway-records.ts'
import { inventoryOf } from '@muster/gateway/inventory.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import type { CliDeps } from '../../src/deps.ts'
import { confirmDown } from '../../src/up/confirm-down.ts'
import { parseDefinition } from '../../src/up/definition.ts'
import { confirmDeletion, terminateMachines } from '../../src/up/delete-cluster.ts'
import type { DownFlags, DownPlan } from '../../src/up/plan-down.ts'
import { listPairedMachines, unpairMachines } from '../../src/up/unpair-machines.ts'

const ID = 'gw0123456789'
const HEAD = { service: 'head', cloud: 'site', slot: 0, generation: 0 }
const listing = (items: readonly object[] = []) => ({ list: async () => ({ items }) })

/** A computer whose user gives one response to "Save them?", and declines everything else unless she is removing. */
function createComputer(response = 'y', isRemoving = false) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-down-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [prompts, notes]: [string[], string[]] = [[], []]
  const ignore = () => undefined
  const terminal = {
    ...{ isInteractive: true, warn: ignore, print: ignore, redraw: ignore },
    prompt: async () => response,
    note: (text: string) => notes.push(text),
    async confirm(text: string) {
      prompts.push(text)
      return isRemoving
    },
  }
  const environment = { home: folder, workingFolder: folder, configFolder: folder }
  const deps = { terminal, environment, clock: { monotonic: () => 0 } } as unknown as CliDeps
  /** Confirms the removal of the gateway in `site`, whose coordinator has what `api` lists. */
  const confirm = (
    flags: Partial<DownFlags>,
    { api = {}, gateway = {}, machines = [] as object[], stored = [] as object[], deleted = [] as object[] },
  ) => {
    const inventory = { ...inventoryOf([], ID), instances: [{ id: 'gateway' }], machines }
    const plan = {
      coordinator: { state: 'ready', api: { contexts: listing(), clusters: listing(), machines: listing(), ...api } },
      removed: [{ cloud: 'site', hasCoordinator: true, inventory, ...gateway }],
      ...{ deleted, stored, staying: new Map() },
    }
    return confirmDown(deps, plan as unknown as DownPlan, { forget: [], ...flags })
  }
  return { folder, deps, prompts, notes, confirm }
}

const contextsNamed = (...names: readonly string[]) => ({
  ...listing(names.map((name) => ({ id: name, name, latest: { version: 1 } }))),
  version: async (id: string) => ({ body: `stored as ${id}` }),
})

test("a coordinator's contexts are saved before it is removed, in their folder and over no other file", async () => {
  const { folder, confirm } = createComputer()
  const saved = join(folder, 'gateway.saved')
  mkdirSync(saved)
  writeFileSync(join(saved, 'tools.context'), 'hers')
  await confirm({ yes: true }, { api: { contexts: contextsNamed('tools', 'Tools', '../escape') } })
  expect(Object.fromEntries(readdirSync(saved).map((name) => [name, readFileSync(join(saved, name), 'utf8')]))).toEqual(
    {
      'tools.context': 'hers',
      'tools-2.context': 'stored as tools',
      'tools-3.context': 'stored as Tools',
      '---escape.context': 'stored as ../escape',
    },
  )
})

test('what she does not save counts as a loss, and so do paired machines', async () => {
  const { prompts, confirm } = createComputer('n')
  await expect(confirm({}, { api: { contexts: contextsNamed('tools') } })).rejects.toMatchObject({ code: 'declined' })
  expect(prompts).toEqual(['This destroys what you chose not to save. Remove it anyway?'])
  await expect(confirm({ yes: true }, { api: { machines: listing([{}]) } })).rejects.toThrow('the pairing of 1 machine')
})

test('machines are unpaired only if their coordinator goes, and those that are offline are named', async () => {
  const { deps } = createComputer()
  const { keys, signer } = await openParty(await generateParty(createSeededRandom(1)))
  const ids = { accountId: `acc_${'0'.repeat(26)}`, machineId: `mch_${'0'.repeat(26)}` }
  const lent = {
    id: 'a',
    name: 'ws1',
    isOnline: true,
    keys: encodeBase64url(signStatement('machine-keys', { ...ids, ...keys }, signer)),
  }
  const other = { id: 'b', name: 'testbed', isOnline: false }
  const forgotten: string[] = []
  const definition = { clouds: [{ name: 'own', machines: [{ name: 'ws1', slot: 0, key: keys.signing }] }] }
  const planFor = (hasCoordinator: boolean, hosts: readonly object[] = []) =>
    ({
      coordinator: {
        state: 'ready',
        api: { machines: { ...listing([lent, other]), forget: async (id: string) => forgotten.push(id) } },
      },
      removed: [{ hasCoordinator }],
      stored: [{ control: { cluster: { definition } }, deployment: { clouds: [{ hosts }] } }],
    }) as unknown as DownPlan
  expect([await unpairMachines(deps, planFor(false), () => undefined), forgotten]).toEqual([[], []])
  expect(await listPairedMachines(deps, planFor(true))).toEqual({ lent: [lent], others: [other] })
  expect([await unpairMachines(deps, planFor(true), () => undefined), forgotten]).toEqual([['testbed'], ['a', 'b']])
  const silent = planFor(true, [{ name: 'ws1', state: 'offline' }])
  expect(await unpairMachines(deps, silent, () => undefined)).toEqual(['testbed', 'ws1'])
})

test('the plan names the machines that need a new PIN, and the files that it writes', async () => {
  const { notes, confirm } = createComputer()
  const { keys, signer } = await openParty(await generateParty(createSeededRandom(1)))
  const ids = { accountId: `acc_${'0'.repeat(26)}`, machineId: `mch_${'0'.repeat(26)}` }
  const lent = { name: 'ws1', keys: encodeBase64url(signStatement('machine-keys', { ...ids, ...keys }, signer)) }
  const definition = {
    services: [],
    clouds: [{ name: 'own', machines: [{ name: 'ws1', slot: 0, key: keys.signing }] }],
  }
  const verified = async () => ({ client: { isLinked: () => true } })
  const stored = [{ control: { cluster: { id: 'lab', name: 'lab', owner: 'bob', definition }, verified } }]
  await confirm({ yes: true }, { api: { machines: listing([lent]), contexts: contextsNamed('tools') }, stored })
  expect(notes.join('\n')).toMatch(/need a new PIN next time: ws1\n.*first saves:\n.*tools\.context/s)
})

test('a gateway that runs another coordinator than the one in use loses what only that one has', async () => {
  const { deps, confirm } = createComputer()
  const record = { id: ID, cloudName: 'site', phase: 'ready', hasCoordinator: true, hostKeys: [], server: 'https://a' }
  await saveGatewayRecord(deps, record as GatewayRecord)
  await expect(confirm({ yes: true }, { gateway: { hasCoordinator: false } })).rejects.toThrow('any users and contexts')
})

/** The cluster `lab` with a head in each of these clouds. */
function storedCluster(clouds: readonly string[], { isOnline = true, hasData = true }) {
  const machines = [{ ...HEAD, name: 'head-0', phase: 'joined', hasData }]
  return {
    control: {
      cluster: { id: 'lab', name: 'lab', owner: 'bob', definition: { services: [], users: [{ name: 'ada' }] } },
      verified: async () => ({ deployment: { state: { roster: { users: [{ name: 'ada' }, { name: 'emmy' }] } } } }),
    },
    deployment: { state: 'running', machines: [], clouds: clouds.map((name) => ({ name, isOnline, machines })) },
  }
}
const OTHER_GATEWAY = { hasCoordinator: false }

test.each([
  ['site', 'north', true],
  ['north', 'site', true],
  ['site', 'site', true],
  ['north', 'north', false],
])(
  'a head in %s needs a confirmation with --forget %s, unless its machines are left alone',
  async (cloud, forgotten, isNeeded) => {
    const stored = [storedCluster([cloud], {})]
    const confirmation = createComputer().confirm(
      { yes: true, forget: [forgotten] },
      { gateway: OTHER_GATEWAY, stored },
    )
    expect(
      await confirmation.then(
        () => false,
        ({ code }) => code === 'data-loss',
      ),
    ).toBe(isNeeded)
  },
)

test.each([
  ['is offline', ['site'], false, 'lab'],
  ['is in another cloud', ['north'], true, 'lab'],
  ['reports on another cluster', ['site'], true, 'pool'],
])('a machine may have data if the agent that reports none %s', async (_, clouds, isOnline, cluster) => {
  const machines = [{ id: 'head', tags: { name: instanceName(cluster, HEAD) } }]
  const stored = [storedCluster(clouds, { isOnline, hasData: false })]
  const confirmation = createComputer().confirm({ yes: true }, { gateway: OTHER_GATEWAY, machines, stored })
  await expect(confirmation).rejects.toThrow('the disks of 1 machine in site')
})

test('users whom no file on this computer can keep are named', async () => {
  const { notes, confirm } = createComputer()
  await confirm({ yes: true }, { gateway: OTHER_GATEWAY, stored: [storedCluster([], {})] })
  expect(notes).toContainEqual(expect.stringMatching(/will not bring back.*the accounts of emmy,/s))
})

test('a cluster that somebody has deployed again does not count as deleted', async () => {
  const { control, deployment } = storedCluster(['site'], {})
  const calls = { newEvents: async () => [], terminate: async () => undefined, deployment: async () => deployment }
  const ending = { before: deployment, deleteData: [], lost: [], removed: [], cancelsJobs: false }
  const args = [createComputer().deps, { ...control, ...calls }, ending, { forget: [] }] as unknown
  await expect(terminateMachines(...(args as Parameters<typeof terminateMachines>))).rejects.toThrow('is running again')
})

test('a kept volume is named although its agent has stopped reporting the cluster', async () => {
  const before = { clouds: [{ name: 'site', volumes: [{ name: 'lab.home', state: 'kept' }] }] }
  const ended = { state: 'ended', clouds: [{ name: 'site' }], status: { machines: [], services: [] } }
  const control = { newEvents: async () => [], terminate: async () => undefined, deployment: async () => ended }
  const ending = { before, deleteData: [], lost: [], removed: [], cancelsJobs: false }
  const args = [createComputer().deps, control, ending, { forget: [] }] as unknown
  const kept = await terminateMachines(...(args as Parameters<typeof terminateMachines>))
  expect(kept).toMatchObject([{ name: 'lab.home', cloud: 'site' }])
})

test('a confirmation for one head does not cover another', async () => {
  const { deployment } = storedCluster(['site', 'north'], {})
  const confirmation = confirmDeletion(createComputer().deps, deployment as unknown as Deployment, [HEAD], {
    forget: [],
    yes: true,
  })
  await expect(confirmation).rejects.toMatchObject({ code: 'data-loss' })
})

test('the definitions that only a coordinator has are saved, and so is the file that one of them replaces', async () => {
  const { folder, confirm } = createComputer()
  const textOf = (count: number) =>
    `apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: lab }\nservices: [{ name: head, type: fixed, count: ${count} }]\nclouds: [{ agent: site }]\n`
  writeFileSync(join(folder, 'lab.yaml'), textOf(1))
  const definition = parseDefinition(textOf(2))
  const verified = async () => ({ active: { definition }, client: { isLinked: () => true } })
  const stored = [{ control: { ...storedCluster([], {}).control, verified } }]
  const clusters = listing([{ id: 'draft', name: 'draft', definition }])
  await confirm({ yes: true }, { api: { clusters }, stored })
  const read = (path: string) => readFileSync(join(folder, path), 'utf8')
  expect(['lab.yaml', 'lab.saved/draft-cluster.yaml'].map(read)).toEqual(
    Array(2).fill(expect.stringContaining('count: 2')),
  )
  expect(read('lab.saved/lab.yaml')).toBe(textOf(1))
})

test('a sealed context that only the deployment has is never saved in plain text, and counts as a loss', async () => {
  const party = await openParty(await generateParty(createSeededRandom(1)))
  const services = 'services: [{ name: head, type: fixed, context: ./head@e3b0c44298fc }]\nclouds: [{ agent: site }]'
  const definition = parseDefinition(`apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: lab }\n${services}\n`)
  const contexts = [{ reference: './head@e3b0c44298fc', name: 'head', version: 1, text: 'secret', isSealed: true }]
  const keys = { cluster: `clu_${'1'.repeat(26)}`, owner: 'A'.repeat(43), seed: 'A'.repeat(43) }
  const deployment = { state: {}, bundle: await sealBundle({ ...keys, contexts }, [party.keys.sealing]) }
  const verified = async () => ({ active: { definition }, deployment, client: { party, isLinked: () => true } })
  const stored = [{ control: { ...storedCluster([], {}).control, verified } }]
  await expect(createComputer().confirm({ yes: true }, { stored })).rejects.toThrow(
    'the only copy of the context ./head',
  )
})

test.each([
  ['', true],
  ['n', false],
])('the reply "%s" to "Save them?" writes the files: %s', async (response, isSaved) => {
  const { folder, confirm } = createComputer(response, true)
  await confirm({}, { api: { contexts: contextsNamed('tools') } })
  expect(existsSync(join(folder, 'gateway.saved/tools.context'))).toBe(isSaved)
})

test("another user's contexts and definitions are not saved", async () => {
  const theirs = listing([{ id: 'theirs', name: 'theirs', owner: 'bob', latest: { version: 1 }, definition: {} }])
  const api = { contexts: { ...contextsNamed(), ...theirs }, clusters: theirs }
  expect(await createComputer().confirm({ yes: true }, { api })).toMatchObject({ saved: [] })
})

test('a definition that is deleted is saved first although its coordinator stays, and what is not saved is named', async () => {
  const { folder, notes, confirm } = createComputer()
  const services = 'services: [{ name: head, type: fixed }]\nclouds: [{ agent: site }]'
  const definition = parseDefinition(`apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: lab }\n${services}\n`)
  const verified = async () => ({ active: { definition }, client: { isLinked: () => true } })
  const file = join(folder, 'lab.yaml')
  const stored = [{ control: { ...storedCluster([], {}).control, verified }, saved: { file } }]
  const deleted = [{ name: 'lab', clouds: ['site'] }]
  expect(await confirm({ yes: true }, { gateway: OTHER_GATEWAY, stored, deleted })).toMatchObject({ saved: [file] })
  expect(notes).toContainEqual(expect.stringMatching(/will not bring back.*done by hand/s))
})

test('--delete-data covers a forgotten cloud, so that its agent deletes the head if it comes back', async () => {
  const deployment = storedCluster(['site'], {}).deployment as unknown as Deployment
  const options = { forget: ['site'], deleteData: true }
  expect(await confirmDeletion(createComputer().deps, deployment, [], options)).toEqual([HEAD])
})
