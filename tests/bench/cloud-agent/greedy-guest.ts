import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { type CloudHere, createCloudHere } from '../../clouds/cloud-agent.ts'
import { createPersonAtTerminal, type PersonAtTerminal } from '../../clouds/person-at-terminal.ts'
import { startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import type { Benchmark, BenchOptions, BenchResult } from '../report.ts'
import { median } from '../statistics.ts'

const MACHINES_PER_SERVICE = 100_000
const MAX_RATIO = 1.5
/** Pause before each request, so that the agent has reported the previous machine and is in its long poll again. */
const PAUSE_MS = 1500

const definitionOf = (name: string, cloud: string, services: readonly string[]) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: ${name} }
services: [${services.map((service) => `{ type: scalable, ${service} }`).join(', ')}]
clouds: [{ ${cloud} }]
`

/** Measures whether a guest's excessive request delays the machines of the cloud's owner. */
export const greedyGuest: Benchmark = {
  name: 'greedy-guest',
  title: "The owner's next machine, while a guest who may have one requests 200,000",
  heedsSignal: true,
  missing: () => undefined,
  run,
}

async function run({ runs, signal }: BenchOptions): Promise<BenchResult> {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const owner = await createPersonAtTerminal(stack, coordinator.url, 'owner')
  const guest = await createPersonAtTerminal(stack, coordinator.url, 'guest')
  const program = writeIdleProgram(stack)
  const openCloud = async (name: string) => {
    const cloud = stack.use(await createCloudHere([], program))
    await cloud.enroll(coordinator.url, (await owner.muster('cloud', 'add', name)).trim())
    cloud.start()
    const [{ id } = { id: '' }] = (await owner.api.clouds.list({ name })).items
    await until('the catalog', () => owner.api.clouds.catalog(id).catch(() => undefined))
    await deploy(owner, definitionOf(name, `agent: ${name}`, ['name: worker, min: 0, max: 100']))
    return { name, cloud, times: [] as number[] }
  }
  const [quiet, crowded] = [await openCloud('quiet'), await openCloud('crowded')]
  await requestTooMany(owner, guest, crowded.cloud)
  // The first round warms up both agents. The clouds take turns, so that other load on this host affects both alike.
  for (let count = 1; count <= runs + 1; count += 1) {
    for (const { name, cloud, times } of [quiet, crowded]) {
      await systemClock.sleep(PAUSE_MS, signal)
      const ms = await timeNextMachine(owner, name, cloud, count)
      if (count > 1) times.push(ms)
    }
  }
  const ratio = median(crowded.times) / median(quiet.times)
  const ofGuest = crowded.cloud.roots().length - quiet.cloud.roots().length
  const rowOf = (what: string, times: readonly number[]) => ({
    what,
    numbers: { 'median ms': median(times), 'max ms': Math.max(...times) },
  })
  return {
    name: greedyGuest.name,
    title: greedyGuest.title,
    rows: [rowOf('without a guest', quiet.times), rowOf('with the guest', crowded.times)],
    targets: [
      { goal: `at most ${MAX_RATIO} times as long`, measured: ratio, isMet: ratio <= MAX_RATIO },
      { goal: 'the guest gets 1 machine', measured: ofGuest, isMet: ofGuest === 1 },
    ],
    notes: [
      'From the coordinator storing the change until the driver creates the machine. The coordinator and both agents are real processes.',
    ],
  }
}

/** The machines do nothing, so that their boot takes no CPU time from the agents. */
function writeIdleProgram(stack: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), 'muster-greedy-guest-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const program = join(folder, 'idle')
  writeFileSync(program, '#!/bin/sh\nexec sleep 3600\n', { mode: 0o755 })
  return program
}

function deploy(person: PersonAtTerminal, definition: string): Promise<string> {
  return person.muster('up', person.cli.file('cluster.yaml', definition), '--yes', '--no-wait')
}

/** The CLI refuses a plan above the allowance, so the guest deploys without a limit while the agent is down. */
async function requestTooMany(owner: PersonAtTerminal, guest: PersonAtTerminal, cloud: CloudHere): Promise<void> {
  await owner.muster('share', 'cloud', 'crowded', 'guest')
  await until('the share', async () => (await guest.api.clouds.list()).items[0])
  await cloud.agent().stop('SIGKILL')
  const services = ['first', 'second'].map(
    (name) => `name: ${name}, min: ${MACHINES_PER_SERVICE}, max: ${MACHINES_PER_SERVICE}`,
  )
  await deploy(guest, definitionOf('greedy', 'agent: crowded, cloud: owner/crowded', services))
  await owner.muster('share', 'cloud', 'crowded', 'guest', '--machines', '1')
  cloud.start()
  await until("the guest's machine", () => cloud.roots()[0], { timeoutMs: 200_000 })
}

async function timeNextMachine(
  owner: PersonAtTerminal,
  name: string,
  cloud: CloudHere,
  count: number,
): Promise<number> {
  const before = new Set(cloud.roots())
  await owner.muster('cluster', 'scale', name, `worker=${count}`, '--yes', '--no-wait')
  const root = await until("the owner's machine", () => cloud.roots().find((one) => !before.has(one)), {
    timeoutMs: 200_000,
  })
  const cluster = (await owner.api.clusters.list()).items.find((one) => one.name === name)
  const { changedAt } = await owner.api.clusters.deployment(cluster?.id ?? '')
  return statSync(dirname(root)).birthtimeMs - Date.parse(changedAt)
}
