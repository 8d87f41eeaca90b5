import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { dirname, join } from 'node:path'
import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import type { MembersMessage } from '@muster/vm-agent/control/messages.ts'
import { expect, test } from 'vitest'
import { runMuster } from '../program.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import type { CloudHere } from './cloud-agent.ts'
import { startTwoClouds } from './two-clouds.ts'

/** `north` has room for one worker, so the other two open `south`. */
const definitionOf = (queue: string, port: number) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  - { name: web, type: fixed, placement: perCloud, provides: [{ name: http, port: ${port}, probe: { type: http, path: / } }] }
  - { name: head, type: fixed, stateful: false, demand: { source: command, command: [/bin/cat, ${queue}] } }
  - { name: worker, type: scalable, max: 3, slotsPerVm: 1, idleSeconds: 10, context: ./worker.context, dependsOn: [web, head] }
clouds:
  - { agent: north, weight: 2, max: 3 }
  - { agent: south, weight: 1, openAfterSeconds: 5 }
`
const WORKERS = ['worker-north-0', 'worker-south-0', 'worker-south-1']
const WORKER_CONTEXT = `[amiconfig]
plugins=cernvm
disabled_plugins=rootsshkeys

[cernvm]
environment=DATA_URL=http://{{service.web.http}}/
`
/** Where the resolver of a `process` machine listens, on the machine's own address. */
const DNS_PORT = 5300
const LONG = { timeoutMs: 180_000 }

test('without the coordinator, a worker fails over and is deleted only once its drain program succeeds, and the cluster is ended on its hosts', async () => {
  await using stack = new AsyncDisposableStack()
  const { coordinator, api, cli, muster, north, south } = await startTwoClouds(stack)
  const port = await freePort()
  const queue = join(cli.folder, 'queue.json')
  const report = (content: QueueReport) => writeFileSync(queue, JSON.stringify(content))
  const reportWorkers = (usedSlots: number) =>
    report({ waiting: [], machines: WORKERS.map((name) => ({ name, slots: 1, usedSlots })) })
  /** A `process` machine runs only its agent, so its web server runs here. */
  const serveWeb = async (cloud: CloudHere, body: string) => {
    const machine = await findMachine(cloud, 'web')
    const server = stack.use(createServer((_, response) => response.end(body)).listen(port, machine.address))
    await once(server, 'listening')
    return machine
  }

  report({ waiting: [], machines: [] })
  cli.file('worker.context', WORKER_CONTEXT)
  const [nearWeb] = await Promise.all([
    serveWeb(north, 'from north'),
    muster('up', cli.file('lab.yaml', definitionOf(queue, port)), '--yes'),
  ])
  await coordinator.kill()
  report({ waiting: [{ slots: 1, jobs: 3 }], machines: [] })
  const farWeb = await serveWeb(south, 'from south')
  const [worker, farWorker] = [await findMachine(north, 'worker'), await findMachine(south, 'worker')]
  reportWorkers(1)
  await expect.poll(() => fetchData(worker)).toBe('from north')
  await expect.poll(() => fetchData(farWorker)).toBe('from south')

  // With its cloud agent stopped, nothing starts the machine again before the failover has been seen.
  await north.agent().stop()
  powerOff(nearWeb)
  await expect.poll(() => fetchData(worker)).toBe('from south')
  const resolver = new Resolver()
  resolver.setServers([`${worker.address}:${DNS_PORT}`])
  expect(await resolver.resolve4('web.service.muster')).toEqual([farWeb.address])
  north.start()

  // The queue reports all workers as idle, but one has just started a job.
  const [job, calls] = [cli.file('job', ''), cli.file('calls', '')]
  const program = join(farWorker.root, 'etc/muster/drain')
  mkdirSync(dirname(program), { recursive: true })
  writeFileSync(program, `#!/bin/sh\necho "$1" >>${calls}\n[ "$1" = resume ] || [ ! -e ${job} ]\n`, { mode: 0o755 })
  reportWorkers(0)
  await until('an idle worker to be deleted', () => !existsSync(worker.root) || undefined, LONG)
  writeFileSync(calls, '')
  await expect.poll(() => readFileSync(calls, 'utf8')).toContain('drain\ndrain\ndrain\n')
  expect(south.roots()).toContain(farWorker.root)
  rmSync(job)
  await until('the drained worker to be deleted', () => !existsSync(farWorker.root) || undefined, LONG)

  expect(await north.command('end', 'lab')).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('alice/lab (clu_'),
  })
  expect((await north.command('end', 'alice/lab')).stdout).toContain('It also uses south')
  await south.command('end', 'alice/lab')
  await until('no machine to be left', () => north.roots().length + south.roots().length === 0 || undefined, LONG)

  await coordinator.start()
  const [{ id } = { id: '' }] = (await api.clusters.list()).items
  const hasEnded = async () => (await api.clusters.deployment(id)).state === 'ended' || undefined
  await until('the coordinator to catch up', hasEnded, LONG)
}, 600_000)

interface Machine {
  readonly root: string
  readonly address: string
}

/** Waits until a machine of the service has joined in this cloud. */
function findMachine(cloud: CloudHere, service: string): Promise<Machine> {
  const others = new Set<string>()
  const poll = async () => {
    for (const root of cloud.roots().filter((one) => !others.has(one))) {
      const { code, stdout } = await runMuster('muster-agent', ['members', '--root', root, '--json'])
      const self = code === 0 ? (JSON.parse(stdout) as MembersMessage).members.find(({ isSelf }) => isSelf) : undefined
      if (self?.address === undefined) continue
      if (self.service === service) return { root, address: self.address }
      others.add(root)
    }
    return undefined
  }
  return until(`a machine of ${service}`, poll, { ...LONG, everyMs: 1000 })
}

/** Requests the URL that the worker's agent has rendered from its context. */
async function fetchData({ root }: Machine): Promise<string> {
  const settings = readFileSync(join(root, 'etc/cernvm/environment.conf'), 'utf8')
  const response = await fetch(/^DATA_URL=(\S+)$/m.exec(settings)?.[1] ?? '')
  return await response.text()
}

function powerOff({ root }: Machine): void {
  const instance = JSON.parse(readFileSync(join(root, '../instance.json'), 'utf8'))
  process.kill(-instance.process.pid, 'SIGKILL')
}
