import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { clusterSecret } from '@muster/clusters/deploy/cluster-secrets.ts'
import { draftDeployment, packDraft, startDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { sealText } from '@muster/contexts/context/seal.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { createCloudHere } from '../clouds/cloud-agent.ts'
import { openTestClient } from '../owner.ts'
import { signUp } from '../running/account.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import { startRecorder } from './recorder.ts'
import { type Hunted, hunt } from './secret-hunt.ts'

const MARKER = 'the text of the context, which only machines read'
const CONTEXT = `[cernvm]\nenvironment=NOTE="${MARKER}",POOL={{cluster.secret.pool}}\n`
const options = { signal: new AbortController().signal }

test('tokens, keys, contexts and secrets of a deployed cluster are only where they are needed', {
  tags: ['slow'],
  timeout: 300_000,
}, async () => {
  await using stack = new AsyncDisposableStack()
  const recorder = await startRecorder()
  stack.defer(() => recorder.close())
  const metricsPort = await freePort()
  const coordinator = await startCoordinator({ metricsPort, publicUrl: recorder.url })
  stack.defer(() => coordinator.stop())
  recorder.forwardTo(coordinator.url)
  const { api } = await signUp(coordinator.url)
  const body = await sealText(CONTEXT, new Secret('correct horse battery'), { workFactor: 4 })
  await api.contexts.create({ name: 'worker', description: '', note: '', format: 'age', body })

  const cloud = stack.use(await createCloudHere(['log_level = debug']))
  const { token: enrollment } = await api.clouds.create({ name: 'here' })
  expect(await cloud.enroll(recorder.url, enrollment)).toMatchObject({ code: 0 })
  const agent = cloud.start()
  const hasCatalog = async () =>
    await api.clouds.catalog((await api.clouds.list()).items[0]?.id ?? '').catch(() => undefined)
  await until('the offer of the cloud', hasCatalog)

  const service = { name: 'worker', kind: 'scalable', min: 2, max: 2, context: 'worker' } as const
  const definition = { services: [service], clouds: [{ name: 'here' }] }
  const client = await openTestClient(api)
  const call = { ...options, now: systemClock.now() }
  const draft = await draftDeployment(client, { name: 'farm', definition }, call)
  const contents = await packDraft(client, draft, { open: async () => CONTEXT, random: systemRandom, ...options })
  await startDeployment(client, draft, { contents }, call)
  const pool = clusterSecret(new Secret(contents.seed), 'pool').reveal()
  const isConfigured = (root: string) => readIfThere(join(root, 'etc/cernvm/environment.conf')).includes(pool)
  const areConfigured = () => (cloud.roots().length === 2 && cloud.roots().every(isConfigured)) || undefined
  await until('two machines with the secret in their files', areConfigured)

  const state = join(cloud.folder, 'state')
  const enrolled = JSON.parse(readFileSync(join(state, 'enrollment.json'), 'utf8')) as { agent: { token: string } }
  const tokens = [
    { name: 'enrollment token', text: enrollment },
    { name: 'token of the agent', text: enrolled.agent.token },
  ]
  const hidden: readonly Hunted[] = [
    { name: 'context', text: MARKER },
    { name: 'secret of the cluster', text: pool },
    { name: 'seed of the secrets', text: contents.seed },
    { name: 'sealing key', text: readFileSync(join(state, 'sealing.key'), 'utf8').trim() },
    { name: 'key of the mesh', text: readFileSync(join(state, 'mesh.key'), 'utf8').trim() },
    ...cloud.roots().map((root) => ({ name: 'join token', text: joinToken(root) })),
  ]
  const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()
  const logs = [agent, coordinator.program()].map((program) => program.stdout() + program.stderr())
  const consoles = cloud.roots().map((root) => readFileSync(join(root, '../agent.log'), 'utf8'))
  expect(agent.stdout() + agent.stderr()).toContain('applied a deployment')
  const locations: Readonly<Record<string, Buffer>> = {
    'the files of the coordinator': Buffer.concat(filesBelow(coordinator.dataFolder).map(({ bytes }) => bytes)),
    'logs, consoles and metrics': Buffer.from([...logs, ...consoles, metrics].join('\n')),
    'command lines and environments': processTexts(),
  }
  for (const [location, bytes] of Object.entries(locations))
    expect(hunt(bytes, [...hidden, ...tokens]), location).toEqual([])

  // Tokens are meant for the coordinator, so they appear only in the authorization header and in the response that
  // issues them.
  const output = recorder.transcript().toString('latin1')
  expect(output).toContain(enrolled.agent.token)
  const rest = output.replaceAll(/"authorization":"Bearer [^"]+"/g, '').replace(`"token":"${enrolled.agent.token}"`, '')
  expect(hunt(Buffer.from(rest, 'latin1'), [...hidden, ...tokens]), 'between agent and coordinator').toEqual([])

  // The context itself specifies this file, which all programs on the machine may read.
  const files = filesBelow(cloud.folder).filter(({ path }) => !path.endsWith('/etc/cernvm/environment.conf'))
  const holding = files.filter(({ bytes }) => hunt(bytes, [...hidden, ...tokens]).length > 0)
  expect(holding.length).toBeGreaterThan(0)
  expect(holding.filter(({ mode }) => (mode & 0o077) !== 0).map(({ path }) => path)).toEqual([])
})

function joinToken(root: string): string {
  const text = readFileSync(join(root, 'var/lib/cloud/instance/user-data.txt'), 'utf8')
  const token = /^token *= *(\S+)$/m.exec(text)?.[1]
  if (token === undefined) throw new Error('the user-data holds no join token')
  return token
}

function readIfThere(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** Lists the files of running programs, skipping those that are being replaced or removed. */
function filesBelow(folder: string) {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const path = join(folder, name)
    try {
      const { mode } = statSync(path)
      return [{ path, mode, bytes: readFileSync(path) }]
    } catch {
      return []
    }
  })
}

/** Returns the process information that is readable by any user or by each process's owner. */
function processTexts(): Buffer {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return Buffer.from(
    pids.flatMap((pid) => ['cmdline', 'environ'].map((file) => readIfThere(`/proc/${pid}/${file}`))).join('\n'),
  )
}
