import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync, type SQLInputValue } from 'node:sqlite'
import { sealBundle } from '@muster/clusters/deploy/context-bundle.ts'
import { definitionChanges } from '@muster/clusters/deploy/definition-changes.ts'
import {
  type DeploymentDraft,
  draftDeployment,
  packDraft,
  requireDeployable,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import { signDeployment, signNextDefinition } from '@muster/clusters/revisions/sign-revision.ts'
import { SQLITE_FILE } from '@muster/coordinator/store/store.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { decodeBase64url, encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { encodeJson, isSameJson, parseJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { keyringFingerprint, signKeyring, withClient } from '@muster/protocol/orders/keyring.ts'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeploymentRequest, SignedCluster } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CloudHere, createCloudHere } from '../clouds/cloud-agent.ts'
import { deployAs, openTestClient } from '../owner.ts'
import { signUp } from '../running/account.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { alterations } from './alterations.ts'
import { type HostileRelay, startHostileRelay } from './hostile-relay.ts'

/*
 * A real cloud agent, a real machine and a real client against a coordinator that lies: first through its store, one
 * field at a time, and then on the wire, with everything that it can sign with a key of its own.
 */

const CONTEXT = '[cernvm]\nenvironment=POOL={{cluster.secret.pool}}\n'
const DEFINITION: ClusterDefinition = {
  services: [
    {
      ...{ name: 'head', kind: 'singleton', context: 'head@1' },
      provides: [{ name: 'queue', port: 6817, probe: { type: 'command', command: ['true'] } }],
    },
  ],
  clouds: [{ name: 'here' }],
}
/** The tables that hold a deployment, or something that the next one is built from. */
const TABLES = [
  ...['clusters', 'cluster_definitions', 'signed_definitions', 'deployments', 'deployed_clouds'],
  ...['clouds', 'contexts', 'context_versions', 'keyrings'],
]
/** Length of a statement's version, key and signature. */
const HEADER_BYTES = 97

const attacker = await openParty(await generateParty(systemRandom))
const substitutes = { peer: createIdentity(systemRandom.bytes(32)).peer, sealing: attacker.keys.sealing }
const stack = new AsyncDisposableStack()
let coordinator: Coordinator
let relay: HostileRelay
let cloud: CloudHere
let api: ApiClient
let client: OwnerClient
let cluster: Cluster
/** What the owner signed for revision 1. Revision 2 is in effect. */
let first: SignedCluster

const environment = () => cloud.roots().map((root) => readIfThere(join(root, 'etc/cernvm/environment.conf')))
const machineState = async () => ({ processes: await cloud.processes(), environment: environment() })

beforeAll(async () => {
  coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  relay = stack.use(await startHostileRelay(coordinator.url))
  api = (await signUp(coordinator.url)).api
  client = await openTestClient(api)
  await api.contexts.create({ name: 'head', description: '', note: '', format: 'plain', body: CONTEXT })
  cloud = stack.use(await createCloudHere())
  const { token, cloud: added } = await api.clouds.create({ name: 'here' })
  expect(await cloud.enroll(relay.url, token)).toMatchObject({ code: 0 })
  cloud.start()
  await until('the catalog', () => api.clouds.catalog(added.id).catch(() => undefined))
  cluster = (await deployAs(client, { name: 'farm', definition: DEFINITION })).cluster
  first = await api.clusters.signed(cluster.id)
  await until('the configured head', () => environment()[0]?.includes('POOL') || undefined)
  await reviseDeployment(client, cluster, () => ({ isPaused: true }), { now: Date.now() })
  await until('revision 2 at the agent', async () => {
    const { clouds } = await api.clusters.deployment(cluster.id)
    return clouds[0]?.revision === 2 || undefined
  })
})
afterAll(() => stack.disposeAsync())

test('whichever stored field is altered, the client refuses, shows a difference, or would sign what it signed before', async () => {
  const before = await machineState()
  using database = new DatabaseSync(join(coordinator.dataFolder, SQLITE_FILE), {
    timeout: 60_000,
    enableForeignKeyConstraints: false,
  })
  // Pausing or draining starts from the signed state alone, and the pages deploy the stored definition.
  const operations = {
    async change() {
      const { active, deployment } = await readCluster(client, cluster, {})
      return [active?.definition, deployment?.state, deployment?.signed.agents, deployment?.bundle]
    },
    redeploy: async () => await contentOf(await plan('farm', (await api.clusters.get(cluster.id)).value.definition)),
    'deploy another cluster': async () => await contentOf(await plan('second', DEFINITION)),
  }
  const honest = new Map<string, unknown>()
  for (const [name, operation] of Object.entries(operations)) honest.set(name, await operation())
  expect([...honest.values()]).not.toContain('shown')

  const outcomes: Record<string, string> = {}
  for (const field of alterStore(database)) {
    for (const [name, operation] of Object.entries(operations)) {
      const result = await operation().catch((error: unknown) => (error instanceof CodedError ? 'refused' : error))
      const outcome = isSameJson(result, honest.get(name)) ? 'same' : result
      expect(['same', 'refused', 'shown'], `${name}, with ${field} altered`).toContainEqual(outcome)
      outcomes[`${name}: ${field}`] = String(outcome)
    }
  }
  expect(outcomes).toMatchObject({
    'change: signed_definitions.document.services.0.provides.0.probe.command.0': 'refused',
    'change: deployments.bundle': 'refused',
    'change: deployments.desired.machines.0.count': 'same',
    'change: clusters.name': 'same',
    'redeploy: clusters.name': 'refused',
    'redeploy: cluster_definitions.content.services.0.provides.0.probe.command.0': 'shown',
    'redeploy: clouds.sealing': 'shown',
    'redeploy: context_versions.body': 'same',
    'deploy another cluster: clouds.sealing': 'shown',
    'deploy another cluster: clouds.peer': 'shown',
    'deploy another cluster: context_versions.body': 'refused',
  })
  expect(await machineState()).toEqual(before)
}, 900_000)

test('the agent refuses every altered, forged, replayed or misdirected deployment, and tells the owner', async () => {
  const before = await machineState()
  const canary = join(cloud.folder, 'canary')
  const current = await api.clusters.signed(cluster.id)
  const genuine = { ...requestOf(current, 2), revision: 3 }
  const refused: DeploymentRequest[] = [
    requestOf(first, 1),
    { ...requestOf(first, 1), revision: 3 },
    { ...genuine, cluster: 'clu_01jd0000000000000000000009' },
    ...alteredStatements(current.deployment ?? '').map((deployment) => ({ ...genuine, deployment })),
    ...(await forgeries(canary)),
  ]
  const keyrings = [signKeyring(keyringWithAttacker(), attacker.signer)]
  const log = () => cloud.agent().stdout() + cloud.agent().stderr()
  const rejections = () => log().split('rejected a deployment').length - 1
  const earlier = rejections()
  relay.inject({ deployments: refused, keyrings, ended: [cluster.id] })
  await until('all rejections', () => rejections() - earlier >= refused.length || undefined)
  expect(rejections() - earlier).toBe(refused.length)

  // The agent waits before it contacts a coordinator that has sent something invalid. A restart skips the wait.
  await cloud.agent().stop()
  cloud.start()
  const texts = await until('the reasons in the log of the cluster', async () => {
    const entries = (await api.clusters.log(cluster.id, { after: 0 })).map(({ text }) => text).join('\n')
    return entries.includes('current client of the owner') ? entries : undefined
  })
  expect(texts).toContain('Revision 1 was rejected: It is not newer than revision 2')
  expect(texts).toContain('invalid signature')
  expect([await machineState(), existsSync(canary)]).toEqual([before, false])
  expect((await api.clusters.deployment(cluster.id)).clouds).toMatchObject([{ revision: 2 }])
})

/** Alters one field after another, yields its name, and then puts the original back. */
function* alterStore(database: DatabaseSync): Generator<string> {
  for (const table of TABLES) {
    // Without its ID or token the agent is locked out, which denies service and would end this test. It also keeps
    // overwriting its reports, and nothing is signed from those.
    const skipped = table === 'clouds' ? /^id$|token|^report$/ : /^report$/
    for (const { rowid, ...row } of database.prepare(`select rowid as rowid, * from ${table}`).all()) {
      for (const column of Object.keys(row).filter((name) => !skipped.test(name))) {
        const update = database.prepare(`update ${table} set ${column} = ? where rowid = ?`)
        // While a key is altered, the coordinator may restore the row that it misses from the agent's copy.
        const restore = database.prepare(`update or replace ${table} set ${column} = ? where rowid = ?`)
        for (const { path, value } of alterations(row[column], substitutes)) {
          update.run(value as SQLInputValue, rowid ?? 0)
          yield `${table}.${column}${path}`
          restore.run(row[column] ?? null, rowid ?? 0)
        }
      }
    }
  }
}

function plan(name: string, definition: ClusterDefinition): Promise<DeploymentDraft> {
  return draftDeployment(client, { name, definition }, { now: Date.now() })
}

/** What a deployment of this draft would sign, or `shown` if its plan shows a change that the owner would notice. */
async function contentOf(draft: DeploymentDraft): Promise<unknown> {
  requireDeployable(draft)
  const isNew = draft.running === undefined
  const hasChanges = isNew ? draft.name === 'farm' : !isNoOp(draft.steps) || definitionChanges(draft).length > 0
  if (hasChanges || draft.agentChanges.length > 0) return 'shown'
  const open = () => Promise.reject(new CodedError('sealed', 'it prompts for a passphrase'))
  const { contexts, seed } = await packDraft(client, draft, { open, random: systemRandom })
  const texts = contexts.map(({ reference, text }) => [reference, text])
  const agents = draft.agents.map(({ cloud: name, peer, sealing }) => [name, peer, sealing])
  const { services, clouds } = draft.definition
  // An agent's addresses need no protection, because connections to it are authenticated.
  const peers = clouds.map(({ agents: listed = [], ...rest }) => [rest, listed.map(({ peer }) => peer)])
  return { services, peers, machines: draft.machines, agents, texts, seed: isNew ? '' : seed }
}

function requestOf({ definition = '', document = '', deployment = '', bundle = '' }: SignedCluster, revision: number) {
  return {
    cluster: cluster.id,
    revision,
    definition,
    document,
    deployment,
    bundle,
    user: { login: 'alice', groups: [] },
  }
}

/** A copy of a statement for each of its fields, with that field altered and the owner's signature left as it is. */
function alteredStatements(statement: string): readonly string[] {
  const bytes = decodeBase64url(statement)
  return alterations(parseJson(bytes.subarray(HEADER_BYTES)), substitutes).map(({ value }) =>
    encodeBase64url(Buffer.concat([bytes.subarray(0, HEADER_BYTES), encodeJson(value)])),
  )
}

function keyringWithAttacker() {
  return withClient(client.keyring(), { ...attacker.keys, name: 'laptop', addedAt: '2026-01-31T12:00:00Z' })
}

/** Deployments that are valid in every way, except that the coordinator signed them. Their probe creates a file. */
async function forgeries(canary: string): Promise<readonly DeploymentRequest[]> {
  const { active, deployment } = await readCluster(client, cluster, {})
  if (active === undefined || deployment === undefined) throw new Error('the cluster is deployed')
  const probe = { type: 'command' as const, command: ['touch', canary] }
  const services = active.definition.services.map((one) => ({
    ...one,
    provides: [{ name: 'queue', port: 6817, probe }],
  }))
  const keyring = keyringWithAttacker()
  const keyrings = [...active.signed.proofs.keyrings, signKeyring(keyring, attacker.signer)]
  const [now, { agents, sealedTo }] = [Date.now(), deployment.signed]
  const forge = async (id: string, isEnding: boolean, hasOwnBundle: boolean): Promise<DeploymentRequest> => {
    const content = { ...active.signed, cluster: id, definition: { ...active.definition, services } }
    const { signed, document } = signNextDefinition(
      { ...content, keyring, keyrings, previous: active.signed, now },
      attacker.signer,
    )
    const contexts = [{ reference: 'head@1', name: 'head', version: 1, text: '[cernvm]\nenvironment=POOL=known\n' }]
    const own = { cluster: id, owner: keyringFingerprint(keyring), contexts, seed: 'A'.repeat(43) }
    const bundle = hasOwnBundle
      ? await sealBundle(
          own,
          agents.map(({ sealing }) => sealing),
        )
      : deployment.bundle
    const state = { ...deployment.state, isPaused: false, isEnding }
    const claims = { definition: signed, revision: 3, state, agents, bundle, sealedTo, now }
    const texts = { definition: signed.token, document, bundle, deployment: signDeployment(claims, attacker.signer) }
    return { ...requestOf(first, 3), cluster: id, ...texts }
  }
  const state = { ...deployment.state, isEnding: true }
  const claims = { definition: active.signed, revision: 3, state, agents, bundle: deployment.bundle, sealedTo, now }
  const overGenuineDefinition = {
    ...requestOf(await api.clusters.signed(cluster.id), 3),
    deployment: signDeployment(claims, attacker.signer),
  }
  return [
    overGenuineDefinition,
    await forge(cluster.id, false, false),
    await forge(cluster.id, false, true),
    await forge(cluster.id, true, true),
    await forge('clu_01jd0000000000000000000008', false, true),
  ]
}

function readIfThere(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}
