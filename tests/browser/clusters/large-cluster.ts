import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import type { ClusterReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { JobDetails } from '@muster/protocol/wire/clusters/jobs.ts'
import { createCommandLine } from '../../cli/harness/command-line.ts'
import { FAKE_CATALOG, type PlayedAgent, startFakeAgent } from '../../cli/harness/fake-cloud-agent.ts'
import { signUp } from '../../running/account.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { launchChromium, openPageOf } from '../chromium.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
budget: { amount: 100, currency: EUR, per: month }
services:
  - { name: head, type: fixed, access: public, demand: { source: command, command: [/bin/true] } }
  - { name: worker, type: scalable, min: 499, max: 799 }
clouds: [{ agent: north, weight: 1 }, { agent: south, weight: 1 }]
`

const DETAILS = {
  flavor: 'small',
  size: { cpus: 2, memoryMiB: 4096 },
  image: 'Debian 13',
  price: { amount: 0.01, currency: 'EUR' },
  load: 1.9,
}

function jobDetails(): JobDetails {
  const since = new Date(Date.now() - 3 * 3_600_000).toISOString()
  const jobs = [
    { id: '41_7', user: 'ann', state: 'running', since, where: 'worker-north-7', reason: '' },
    { id: '41_[401-1649]', user: 'ann', state: 'pending', since, where: '', reason: 'priority' },
    { id: '42', user: 'emmy', state: 'pending', since, where: '', reason: 'worker' },
  ]
  const people = [
    { user: 'ann', coreSeconds: 4_320_000 },
    { user: 'emmy', coreSeconds: 9000 },
  ]
  const notices = [{ code: 'partition-closed', message: '1 job cannot start: its partition is closed', job: '43' }]
  return { list: { jobs, more: 399 }, notices, usage: { month: new Date().toISOString().slice(0, 7), people } }
}

/** In each cloud, workers 0 to 199 are busy, 200 has failed, 201 to 205 are starting, and the others are idle. */
function atWork(report: ClusterReport): ClusterReport {
  const machines = report.machines.map((machine): MachineReport => {
    if (machine.slot === 7) return { ...machine, details: DETAILS }
    if (machine.slot === 200) return { ...machine, condition: { type: 'error', since: machine.since } }
    return machine.slot > 200 && machine.slot <= 205 ? { ...machine, phase: 'booting' } : machine
  })
  const count = machines.length
  const busy = Array.from({ length: 200 }, (_, slot) => slot)
  const link = { cloud: 'north', path: 'public', from: 'worker-south-0', to: 'head-0', count, latencyMs: 18 } as const
  return {
    ...report,
    machines,
    queue: {
      jobs: { running: 400, pending: 1250 },
      workers: [{ service: 'worker', busy, jobs: [{ slot: 7, count: 2, ids: ['41_7', '41_8'] }] }],
      ...jobDetails(),
    },
    use: { desired: count, running: count, draining: 0, hourly: [{ amount: count * 0.01, currency: 'EUR' }] },
    network: { range: '100.96.0.0/16', port: 51820, kernel: count, wireguardGo: 0, links: [link] },
  }
}

/** Starts a coordinator and a browser, and deploys 500 machines at 0.01 EUR an hour to two fake cloud agents. */
export async function startLargeCluster(stack: AsyncDisposableStack) {
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const person = await signUp(coordinator.url, 'ann')
  const { api } = person
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const cli = stack.use(createCommandLine(coordinator.url))
  const env = { MUSTER_TOKEN: token }
  const muster = async (...args: readonly string[]) => {
    const { code, stdout, stderr } = await cli.run(args, { env })
    if (code !== 0) throw new Error(`muster ${args.join(' ')}: ${stderr}`)
    return stdout.trim()
  }
  const agents: PlayedAgent[] = []
  for (const name of ['north', 'south']) {
    const agent = stack.use(
      await startFakeAgent(coordinator.url, await muster('cloud', 'add', name), { ...FAKE_CATALOG, quota: {} }),
    )
    const costs = {
      service: 'worker',
      seconds: 3600,
      idleSeconds: 0,
      unpricedSeconds: 0,
      money: [{ amount: 42, currency: 'EUR' }],
    }
    agent.costs = [{ day: new Date().toISOString().slice(0, 10), services: [costs] }]
    agent.editReport = atWork
    agents.push(agent)
  }
  await muster('up', cli.file('lab.yaml', DEFINITION), '--yes', '--no-wait')
  const id = (await api.clusters.list()).items[0]?.id ?? ''
  await until('the machines', async () => (await api.clusters.status(id)).machines.length === 500 || undefined)
  const browser = await launchChromium()
  stack.defer(() => browser.close())
  return { coordinator, api, muster, agents, id, open: () => openPageOf(person, browser, coordinator.url) }
}
