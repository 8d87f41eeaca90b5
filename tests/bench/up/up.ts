import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { type Document, parseDocument } from 'yaml'
import { findPhases, formatPhases } from '../../acceptance/critical-path.ts'
import { explainMissing } from '../../needs/missing.ts'
import { until } from '../../until.ts'
import { createLaptop, type Laptop } from '../../up/laptop.ts'
import type { Benchmark } from '../report.ts'
import { median } from '../statistics.ts'
import { compareRsync, gatewayMemoryMiB, sentBytes } from './gateway-costs.ts'
import { CLOUD, MODEL, type ModelCloud, startModelCloud } from './model-cloud.ts'
import { PEER } from './peer-script.ts'

/** A round takes about ten minutes, so it counts as this many repetitions. */
const ROUND_WEIGHT = 4
const MAX_SENT_MB = 15
const MIN_RSYNC_RATIO = 0.8
const GATEWAY_MEMORY_MIB = 1024
const LONG = { timeoutMs: 600_000, everyMs: 2000 }
const IDLE_SECONDS = ['services', 1, 'idleSeconds']

/** What is compared: its title, its measurements in a round, and the target for their ratio. */
const COMPARISONS = [
  ['First result, on an existing gateway', 'existingGateway', 'peerCluster', 1.3],
  ['First result, from bare credentials', 'bareCredentials', 'peerCluster', 2.2],
  ['A job, from zero workers', 'newWorker', 'peerWorker', 1],
  ['Removing everything', 'removal', 'peerRemoval', undefined],
] as const

interface Rig {
  readonly cloud: ModelCloud
  readonly laptop: Laptop
  report(line: string): void
}

/** Measures how long a user waits for a cluster, on a model of a real cloud. */
export const up: Benchmark = {
  name: 'up',
  title: 'From credentials to the first result on a model of a cloud, compared with a shell script',
  missing: () => explainMissing('lxd-clouds', 'slow-links'),
  async run({ runs, report, bootSeconds = MODEL.bootSeconds }) {
    await using cloud = await startModelCloud(bootSeconds)
    using laptop = await createLaptop(cloud)
    await laptop.install()
    await laptop.run(`mkdir project; printf 'b\\na\\n' >project/input`)
    const rig = { cloud, laptop, report }
    const first = await measureRound(rig, true)
    const rounds = [first]
    while (rounds.length < runs / ROUND_WEIGHT) rounds.push(await measureRound(rig, false))
    const results = COMPARISONS.map(([what, ours, theirs, limit]) => {
      const [muster = 0, script = 0] = [ours, theirs].map((key) => median(rounds.map((round) => round[key])))
      return { what, limit, numbers: { 'Muster s': muster, 'script s': script, ratio: muster / script } }
    })
    const { sentMB, memoryMiB, rsyncRatio = 0, asleep = 0 } = first
    return {
      name: up.name,
      title: up.title,
      rows: [...results, { what: 'First result, on a sleeping cluster (once)', numbers: { 'Muster s': asleep } }],
      targets: [
        ...results.flatMap(({ what, limit, numbers }) =>
          limit === undefined ? [] : atMost(what, limit, numbers.ratio),
        ),
        atMost('MB that leave the laptop', MAX_SENT_MB, sentMB),
        atMost("MiB of the gateway's memory", GATEWAY_MEMORY_MIB, memoryMiB),
        {
          goal: `rsync through the gateway reaches ${MIN_RSYNC_RATIO} times the speed of a plain ProxyJump`,
          measured: rsyncRatio,
          isMet: rsyncRatio >= MIN_RSYNC_RATIO,
        },
      ],
      notes: [
        `medians of ${rounds.length} alternating rounds, on this model: ${JSON.stringify({ ...MODEL, bootSeconds })}`,
        "the mirror has Debian's whole index; volumes have no delay, there is no image server, and the home needs no NFS",
        'the script starts head and worker together, and configures only Slurm: no accounting, users, network or home',
        'Muster removes two clusters and their gateway',
      ],
    }
  },
}

function atMost(what: string, limit: number, measured: number) {
  return { goal: `${what}, at most ${limit}`, measured, isMet: measured <= limit }
}

/** The script has the cloud to itself, and then Muster has. @returns seconds, unless a name has another unit */
async function measureRound(rig: Rig, isFirst: boolean) {
  const { cloud, laptop } = rig
  const peerCluster = await timeResult(rig, 'script, new cluster', PEER.newCluster)
  const peerWorker = await timeResult(rig, 'script, new worker', PEER.newWorker)
  const peerRemoval = await time(rig, 'script, removal', PEER.remove)

  const sentBefore = await sentBytes(laptop)
  const bareCredentials = await timeNewCluster(rig, 'lab')
  const sentMB = ((await sentBytes(laptop)) - sentBefore) / 1e6
  const memoryMiB = await gatewayMemoryMiB(cloud)
  await changeLab(rig, (definition) => definition.setIn(IDLE_SECONDS, 30))
  const existingGateway = await timeNewCluster(rig, 'second')
  await untilNoWorker(rig)
  const newWorker = await timeResult(rig, 'Muster, new worker', 'ssh lab srun sort <project/input >project/result')
  const rsyncRatio = isFirst ? await measureRsync(rig) : undefined
  const asleep = isFirst ? await timeWake(rig) : undefined
  const removal = await time(rig, 'Muster, removal', 'muster down --all --yes')
  // Otherwise the next round would bring back these definitions, and measure a cluster that falls asleep.
  await laptop.run('rm .config/muster/former-clusters.json')
  await laptop.run(
    'for name in lab second; do muster volume delete $name.home --yes --delete-data; rm $name.yaml; done',
  )
  return {
    ...{ peerCluster, peerWorker, peerRemoval },
    ...{ bareCredentials, existingGateway, newWorker, asleep, removal },
    ...{ sentMB, memoryMiB, rsyncRatio },
  }
}

/** Also reports the critical path. */
async function timeNewCluster(rig: Rig, name: string): Promise<number> {
  const { laptop, report } = rig
  const started = systemClock.now()
  const output = await laptop.run(`muster up ${name} --cloud ${CLOUD} --cpus 2 --yes 2>&1`)
  const returned = systemClock.now()
  await timeResult(rig, `Muster, first run on ${name}`, runCommand(name))
  const times = { started, up: returned, result: systemClock.now() }
  const readPhases = async () =>
    findPhases(JSON.parse(await laptop.run(`muster cluster events ${name} --json`)).events, times)
  const phases = await until("the worker's events", () => readPhases().catch(() => undefined), LONG)
  report(`${output.match(/^\[\d+:\d\d\] .*/gm)?.join('\n')}\n\n${formatPhases(phases)}\n`)
  return (times.result - started) / 1000
}

function runCommand(cluster: string): string {
  return `cd project; muster run --cluster ${cluster} -- sort --output=result input`
}

/** The model's uplink would hide what the gateway costs. */
async function measureRsync({ cloud, laptop }: Rig): Promise<number> {
  using _ = cloud.bypassLink()
  return await compareRsync(laptop)
}

async function timeWake(rig: Rig): Promise<number> {
  const countStopped = async () =>
    (await rig.cloud.lxc(['list', '--project', CLOUD, '--format', 'csv', '--columns', 's'])).match(/STOPPED/g)?.length
  await untilNoWorker(rig)
  await changeLab(rig, (definition) => {
    definition.deleteIn(IDLE_SECONDS)
    definition.set('sleepAfter', '30s')
  })
  // Nobody has a login left in the morning.
  rig.laptop.endLogins()
  await until('the head to stop', countStopped, LONG)
  await until('sleep', async () => (await readStatus(rig)).state === 'asleep' || undefined, LONG)
  return await timeResult(rig, 'Muster, sleeping cluster', runCommand('lab'))
}

async function changeLab({ laptop }: Rig, change: (definition: Document) => void): Promise<void> {
  const file = join(laptop.home, 'lab.yaml')
  const definition = parseDocument(readFileSync(file, 'utf8'))
  change(definition)
  writeFileSync(file, String(definition))
  await laptop.run('muster up lab --yes')
}

async function readStatus({ laptop }: Rig): Promise<{ readonly state: string; readonly machines: readonly unknown[] }> {
  return JSON.parse(await laptop.run('muster status lab --json || true')).status
}

function untilNoWorker(rig: Rig): Promise<unknown> {
  return until('the worker to go', async () => (await readStatus(rig)).machines.length === 1 || undefined, LONG)
}

/** @throws if the commands leave no correct result */
async function timeResult(rig: Rig, what: string, commands: string): Promise<number> {
  const seconds = await time(rig, what, `rm -f project/result\n${commands}`)
  if (readFileSync(join(rig.laptop.home, 'project/result'), 'utf8') !== 'a\nb\n')
    throw new Error(`${what}: wrong result`)
  return seconds
}

async function time({ laptop, report }: Rig, what: string, commands: string): Promise<number> {
  const startedAt = systemClock.monotonic()
  await laptop.run(commands)
  const seconds = (systemClock.monotonic() - startedAt) / 1000
  report(`up: ${what}: ${seconds.toFixed(1)} s`)
  return seconds
}
