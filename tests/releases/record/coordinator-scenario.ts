import { execFileSync } from 'node:child_process'
import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { GATEWAY_HOST_KEY, GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { makeMachineTree } from '../../../demo/machine-tree.ts'
import { outputOf, type ProgramOptions, type RunningProgram, startProgram } from '../../program.ts'
import { until } from '../../until.ts'
import {
  SAMPLE_PASSWORD,
  type SampleGateway,
  type SampleResponse,
  type SampleUsers,
  SEALED_TEXT,
} from '../coordinator-sample.ts'
import { saveSnapshot, snapshotPath } from '../snapshot.ts'

/*
 * Uses a release's real programs as a small team would, and saves what its coordinator has stored. `recordCoordinator`
 * runs this in namespaces, whose end stops all programs.
 */

const [checkout = '', output = ''] = process.argv.slice(2)
const { DATABASE_URL, PG_DUMP = '' } = process.env
const SERVER = 'http://127.0.0.1:8080'
const WORK = '/var/lib/sample'
const STORE = ['--data', `${WORK}/coordinator`]
const MESH_KEY = `${WORK}/coordinator/mesh.key`
/** The agent of `meadow` keeps its state where a gateway's does, so that it can make a gateway's backup. */
const AGENT_STATES = { meadow: `${GATEWAY_STATE_FOLDER}/agent`, harbor: `${WORK}/harbor` }

/** What the snapshot of the CLI's and the agents' state leaves out. */
const NOT_STATE = [
  'sample/{coordinator,harbor,backup*,*.token,section,muster-agent}',
  '*/ssh',
  '**/*.log',
  '**/console',
  '**/{etc,usr}',
]

const NODE = '#cloud-config\nwrite_files:\n  - { path: /etc/motd, content: Welcome }\n'
const clusterFile = (name: string, worker: string, clouds: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: ${name}, description: Zürich's sample }
services:
  - { name: head, type: fixed, context: node }
  - { name: worker, type: scalable, context: node, ${worker} }
clouds: ${clouds}
budget: { amount: 50, currency: EUR, per: day }
`

function start(folder: string, args: readonly string[], options: ProgramOptions = {}): RunningProgram {
  const env = { XDG_CONFIG_HOME: `${WORK}/config`, XDG_STATE_HOME: `${WORK}/state`, MUSTER_MESH_KEY_FILE: MESH_KEY }
  return startProgram(process.execPath, [join(checkout, folder, 'src/main.ts'), ...args], {
    cwd: WORK,
    env,
    ...options,
  })
}

/** Runs the release's CLI. @param line - its arguments, none of which has a space */
function muster(line: string, stdin = ''): Promise<string> {
  return outputOf(start('cli', line.split(' '), { stdin }))
}

async function readJson(path: string) {
  return JSON.parse(await readFile(path, 'utf8'))
}

/** Sends a request as a browser. @throws unless it succeeds */
async function call(cookie: string, method: string, path: string, body?: object) {
  const headers = { cookie, 'sec-fetch-site': 'same-origin', 'idempotency-key': crypto.randomUUID() }
  const response = await fetch(`${SERVER}/api/v2${path}`, {
    method,
    headers: { ...headers, ...(body && { 'content-type': 'application/json' }) },
    ...(body && { body: JSON.stringify(body) }),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${path}: ${text}`)
  return { json: text === '' ? undefined : JSON.parse(text), cookie: response.headers.getSetCookie()[0]?.split(';')[0] }
}

async function get(cookie: string, path: string) {
  return (await call(cookie, 'GET', path)).json
}

async function signUp(login: string, fields: object = {}): Promise<string> {
  return (await call('', 'POST', '/accounts', { login, password: SAMPLE_PASSWORD, ...fields })).cookie ?? ''
}

async function saveContexts(ada: string, bob: string): Promise<void> {
  await writeFile(`${WORK}/node.yaml`, NODE)
  await writeFile(`${WORK}/license.yaml`, SEALED_TEXT)
  await muster('context save node.yaml --name node')
  await writeFile(`${WORK}/node.yaml`, NODE.replace('Welcome', 'Grüezi'))
  await muster('context save node.yaml --name node --note translated')
  await muster('context save license.yaml --name license --seal --passphrase-file -', SAMPLE_PASSWORD)
  await muster('share context license bob')
  await muster('market publish node --license MIT --summary Greets --tag sample --as-is')
  const [entry] = (await get(bob, '/market?tag=sample')).items
  await call(bob, 'PUT', `/market/${entry.id}/star`)
  const group = (await call(ada, 'POST', '/groups', { name: 'students' })).json
  const { token } = (await call(ada, 'POST', `/groups/${group.id}/invitations`, { uses: 2 })).json
  await call(bob, 'POST', '/group-invitations/accept', { token })
  await call(ada, 'POST', '/notification-channels', { kind: 'webhook', target: 'https://hooks.example/muster' })
}

/** Pairs a machine, and leaves an order waiting for it. @returns its token */
async function pairMachine(): Promise<string> {
  const root = `${WORK}/machine`
  await makeMachineTree(root)
  const console = ['--console', 'stdout', '--console-mode', 'serial']
  const agent = start('vm-agent', ['run', '--coordinator', SERVER, '--root', root, ...console])
  const pin = await until('a PIN', () => /\b[B-Z]{4}-[B-Z]{4}\b/.exec(agent.stdout())?.[0])
  await muster(`pair ${pin} --context node --yes`)
  await muster('machine set muster-vm --auto-update')
  await agent.stop()
  await writeFile(`${WORK}/node.yaml`, NODE.replace('Welcome', 'Bienvenue'))
  await muster('context save node.yaml --name node')
  return (await readJson(`${root}/var/lib/muster/machine.json`)).machineToken
}

async function startCloud(ada: string, name: keyof typeof AGENT_STATES, port: number): Promise<RunningProgram> {
  const settings = [
    ...['driver = process', `state = ${AGENT_STATES[name]}`, `listen = /ip4/127.0.0.1/tcp/${port}`, 'relay = off'],
    ...['[process]', `agent_program = ${WORK}/muster-agent`, 'cpus = 2', 'memory_mib = 2048', 'price = 0.18'],
    'allow_guests = on',
  ]
  await writeFile(`${WORK}/${name}.conf`, `${settings.join('\n')}\n`)
  await muster(`cloud add ${name} --out ${name}.token`)
  const config = ['--config', `${WORK}/${name}.conf`]
  await outputOf(start('cloud-agent', ['enroll', ...config, '--coordinator', SERVER, '--token-file', `${name}.token`]))
  const agent = start('cloud-agent', ['run', ...config])
  const [{ id }] = (await get(ada, `/clouds?name=${name}`)).items
  await until(`the catalog of ${name}`, () => get(ada, `/clouds/${id}/catalog`).catch(() => undefined))
  return agent
}

async function deploy(name: string, worker: string, clouds: string): Promise<void> {
  await writeFile(`${WORK}/${name}.yaml`, clusterFile(name, worker, clouds))
  await muster(`up ${name}.yaml --yes --no-ssh`)
}

/** Uses the features that only 0.4.0 has. */
async function useRemovedFeatures(): Promise<void> {
  await deploy('pilots', 'max: 1, vacuum: true, fizzleSeconds: 600', '[{ agent: harbor }]')
  await writeFile(`${WORK}/desks.yaml`, clusterFile('desks', 'max: 3', '[{ agent: office }]'))
  await muster('cluster save desks.yaml')
  await muster('cluster join desks --service worker --cloud office --yes --out section')
}

/** What can be read about each item of a list. */
const DETAILS: Readonly<Record<string, readonly string[]>> = {
  contexts: ['', '/versions', '/versions/1', '/shares'],
  machines: [''],
  groups: ['/members', '/invitations'],
  clouds: ['', '/catalog', '/access'],
  clusters: ['', '/versions', '/versions/1', '/shares', '/signed', '/deployment', '/log', '/user-keys'],
}
const LISTS = ['sessions', 'tokens', 'identities', 'notification-channels', 'keyring?after=0', 'market?tag=sample']

async function readEverything(login: SampleResponse['login'], cookie: string): Promise<readonly SampleResponse[]> {
  const paths = [...LISTS, ...Object.keys(DETAILS)].map((name) => `/${name}`)
  for (const [list, details] of Object.entries(DETAILS)) {
    for (const { id } of (await get(cookie, `/${list}`)).items)
      paths.push(...details.map((end) => `/${list}/${id}${end}`))
  }
  const responses: SampleResponse[] = []
  for (const path of paths) {
    // A guest may not read everything, and a cluster need not be deployed.
    const body: unknown = await get(cookie, path).catch(() => undefined)
    if (body !== undefined) responses.push({ login, path, body })
  }
  return responses
}

async function backUpGateway({ keyring }: SampleUsers['client']): Promise<SampleGateway> {
  const { stateVolumeTags } = await import(join(checkout, 'clouds/src/cloud/gateway-names.ts'))
  const { portsFrom } = await import(join(checkout, 'clouds/src/cloud/port-blocks.ts'))
  const { sealFor } = await import(join(checkout, 'protocol/src/orders/sealed.ts'))
  const { backUpState } = await import(join(checkout, 'cloud-agent/src/gateway/state-backup.ts'))
  await mkdir(join(GATEWAY_HOST_KEY, '..'))
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', GATEWAY_HOST_KEY])
  await writeFile(`${GATEWAY_STATE_FOLDER}/version`, `${version}\n`)
  const recipients = keyring.clients.map(({ sealing }) => sealing)
  const backup = await sealFor(recipients, Buffer.from(JSON.stringify(await backUpState())))
  const id = 'gw0123456789'
  return { id, volume: stateVolumeTags(id, 'ada@laptop', 1), ports: portsFrom(20_000), backup }
}

async function saveDatabase(): Promise<void> {
  if (DATABASE_URL !== undefined) {
    const dump = await outputOf(startProgram(PG_DUMP, ['--inserts', '--no-owner', '--dbname', DATABASE_URL]))
    // Only psql understands the lines that start with a backslash.
    await writeFile(join(output, 'dump.sql.gz'), gzipSync(dump.replaceAll(/^\\(un)?restrict .*\n/gm, '')))
    await copyFile(MESH_KEY, join(output, 'mesh.key'))
    return
  }
  await outputOf(start('coordinator', ['backup', `${WORK}/backup`, ...STORE]))
  await writeFile(join(output, 'backup.gz'), gzipSync(await readFile(`${WORK}/backup`)))
  for (const name of ['backup.json', 'backup.mesh-key']) await copyFile(`${WORK}/${name}`, join(output, name))
}

function save(name: string, value: unknown): Promise<void> {
  return writeFile(join(output, name), `${JSON.stringify(value, null, 2)}\n`)
}

const { version } = await readJson(join(checkout, 'package.json'))
await mkdir(`${WORK}/coordinator`, { recursive: true })
const agentScript = `#!/bin/sh\nexec "${process.execPath}" "${checkout}/vm-agent/src/main.ts" "$@"\n`
await writeFile(`${WORK}/muster-agent`, agentScript, { mode: 0o755 })
const listen = ['--mesh-listen', '/ip4/127.0.0.1/tcp/4001', '--registration', 'open']
const coordinator = start('coordinator', ['serve', ...STORE, ...listen])
const setupToken = await until('the coordinator', () => /\/setup#(\S+)/.exec(coordinator.stdout())?.[1])
const [cookie, guestCookie] = [await signUp('ada', { setupToken }), await signUp('bob')]
const scopes = ['contexts:read', 'machines:read']
const { token } = (await call(cookie, 'POST', '/tokens', { name: 'script', scopes, expiresInDays: 366 })).json
await muster(`login --server ${SERVER} --login ada --password-stdin`, SAMPLE_PASSWORD)
await saveContexts(cookie, guestCookie)
const machineToken = await pairMachine()
const agents = [await startCloud(cookie, 'meadow', 4002), await startCloud(cookie, 'harbor', 4003)]
await muster('share cloud harbor bob --machines 2')
await deploy('lab', 'min: 1, max: 4', '[{ agent: meadow }, { agent: harbor }]')
await deploy('lab', 'min: 2, max: 4', '[{ agent: meadow }, { agent: harbor }]')
await muster('share cluster lab bob')
if (version === '0.4.0') await useRemovedFeatures()
await Promise.all(agents.map((agent) => agent.stop()))

const responses = [...(await readEverything('ada', cookie)), ...(await readEverything('bob', guestCookie))]
const recordedAt = systemClock.now()
await coordinator.stop()
await saveDatabase()
await writeFile(join(output, 'responses.jsonl'), responses.map((one) => `${JSON.stringify(one)}\n`).join(''))
const [client] = Object.values<SampleUsers['client']>((await readJson(`${WORK}/config/muster/keys.json`)).clients)
if (client === undefined) throw new Error('the CLI has stored no keys')
const cloudToken = (await readJson(`${AGENT_STATES.meadow}/enrollment.json`)).agent.token
await save('users.json', {
  recordedAt,
  cookie,
  token,
  client,
  guestCookie,
  machineToken,
  cloudToken,
} satisfies SampleUsers)
if (DATABASE_URL === undefined) {
  await save('gateway.json', await backUpGateway(client))
  saveSnapshot(dirname(WORK), snapshotPath(version, 'programs'), { omit: NOT_STATE })
}
