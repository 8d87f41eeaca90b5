import { decideScaling, INITIAL_AUTOSCALER_STATE } from '@muster/clusters/autoscaler/autoscaler.ts'
import { ownShapes, withoutOwnCloud } from '@muster/clusters/autoscaler/own-workers.ts'
import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { NO_MACHINES } from '@muster/clusters/autoscaler/scaling-view.ts'
import { type WorkerShape, workerShapes } from '@muster/clusters/autoscaler/worker-shapes.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { HostState } from '@muster/protocol/wire/clusters/own-machines.ts'
import type { ScaleResponse, ScaleState } from '@muster/protocol/wire/clusters/scaling.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { describe, expect, test } from 'vitest'
import { decodeCondorQueue, INITIAL_CONDOR_STATE } from '../../src/batch/htcondor/queue-report.ts'
import { decodeSlurmQueue } from '../../src/batch/slurm/parse-queue.ts'
import { createPlaceholderReconciler } from '../../src/batch/slurm/placeholders.ts'
import { queueReading } from '../../src/demand/queue-workers.ts'
import { jobLine } from '../batch/slurm/slurm-output.ts'

/* From the output of each batch system to the number of rented workers. */

const OWN = [
  { cpus: 8, memoryMiB: 16_000, gpus: 0 },
  { cpus: 32, memoryMiB: 128_000, gpus: 0 },
  { cpus: 16, memoryMiB: 64_000, gpus: 2 },
]
const RENTED = { cpus: 4, memoryMiB: 16_384, gpus: 0 }

/** Identical pending jobs. The sizes are per machine. */
type Jobs = Partial<Record<'count' | 'cpus' | 'memoryMiB' | 'gpus' | 'machines', number>>
type Node = typeof RENTED & { readonly cloud: string; readonly slot: number; readonly isBusy: boolean }
type Poll = (jobs: Required<Jobs>, nodes: readonly Node[], shapes: readonly WorkerShape[]) => QueueReport

const nameOf = ({ cloud, slot }: Node) => `worker-${cloud}-${slot}`
const addressOf = ({ cloud, slot }: Node) => `10.0.${cloud === 'own' ? 0 : 1}.${slot}`

const pollSlurm: Poll = ({ count, cpus, memoryMiB, gpus, machines }, nodes, shapes) => {
  const pending = jobLine({
    ...{ id: `1_[1-${count}]`, reason: 'Resources', cpus: cpus * machines, nodes: machines, minCpus: cpus },
    ...{ memory: `${memoryMiB}M`, gpus: gpus === 0 ? '' : `gres/gpu:${gpus}` },
    ...(machines > 1 && { constraint: '[aws|own]' }),
  })
  const running = nodes
    .filter(({ isBusy }) => isBusy)
    .map((node, index) => jobLine({ state: 'RUNNING', id: 2 + index, cpus: node.cpus, nodeList: nameOf(node) }))
  const listed = nodes.map((node) => {
    const used = node.isBusy ? node.cpus : 0
    const resources = `${used}/${node.cpus - used}/0/${node.cpus};gpu:${node.gpus};gpu:0`
    const state = node.isBusy ? 'alloc' : 'idle'
    return `${nameOf(node)}|${state}|${resources}|${addressOf(node)}|${Math.floor(node.memoryMiB * 0.9)}|0|${node.cloud}|6818|none\n`
  })
  return decodeSlurmQueue((count === 0 ? '' : pending) + running.join(''), listed.join(''), new Map(), { shapes })
    .report
}

const pollCondor: Poll = ({ count, cpus, memoryMiB, gpus, machines }, nodes) => {
  const pending = `1/emmy 1 1 ${machines > 1 ? 11 : 5} ${cpus} ${machines} 0 0 0 ${memoryMiB}/${gpus}/9/0 - - 0 -\n`
  const running = nodes
    .filter(({ isBusy }) => isBusy)
    .map((node) => `2/emmy 2 2 5 ${node.cpus} 1 0 0 0 1/0/9/0 slot1_1@${nameOf(node)} <${addressOf(node)}:9618> 0 -\n`)
  const listed = nodes.map((node) => {
    const resources = `${node.isBusy ? 0 : node.cpus} ${node.cpus} true ${node.memoryMiB} ${node.memoryMiB} ${node.gpus} ${node.gpus}`
    return `${nameOf(node)} <${addressOf(node)}:9618> Unclaimed false ${resources}\n`
  })
  const texts = { jobs: pending.repeat(count) + running.join(''), machines: listed.join('') }
  return decodeCondorQueue(texts, INITIAL_CONDOR_STATE, 0).report
}

interface Scene {
  /** The state of each own machine. `starting` is online, without a worker in the queue. @default all online */
  readonly states?: readonly (HostState | 'starting')[]
  /** Whether the workers that are starting have joined the cluster. */
  readonly haveJoined?: boolean
  readonly isBusy?: boolean
  /** Idle workers in the cloud. */
  readonly rented?: number
  readonly hasGpuService?: boolean
  readonly hasCloud?: boolean
  readonly inCloud?: Partial<ScaleState>
  /** How long nothing changes. */
  readonly forMs?: number
}

function clusterOf({ states = [], rented = 0, hasGpuService, hasCloud = true, inCloud }: Scene, at: number) {
  const scalable: ClusterService[] = [{ name: 'worker', kind: 'scalable', max: 20, flavor: { cpus: 4 } }]
  if (hasGpuService) scalable.push({ name: 'gpu', kind: 'scalable', max: 2, flavor: { cpus: 4, gpus: 1 } })
  const machines = OWN.map((_, slot) => ({ name: `ws${slot}`, slot, key: `${slot}` }))
  const definition: ClusterDefinition = {
    services: [{ name: 'head', kind: 'singleton', demand: { source: 'slurm' } }, ...scalable],
    clouds: [{ name: 'own', machines }, ...(hasCloud ? [{ name: 'aws' }] : [])],
  }
  const hosts = OWN.map(({ gpus, ...size }, slot) => {
    const { [slot]: state = 'online' } = states
    const capacity = {
      ...size,
      diskGiB: 50,
      architecture: 'x86_64',
      ...(gpus > 0 && { gpus: { count: gpus } }),
    } as const
    return { slot, capacity, state: state === 'starting' ? 'online' : state }
  })
  const responseOf = (live: number, more: Partial<ScaleState>): ScaleResponse => {
    const services = scalable.map(({ name }) => ({
      service: name,
      ...NO_MACHINES,
      ...more,
      ...(name === 'worker' && { live, allowed: live }),
    }))
    return { number: 0, isReady: true, machines: live, services }
  }
  const online = hosts.filter(({ state }) => state === 'online').length
  const clouds = new Map([['own', { at, response: { ...responseOf(online, { cpus: 1 }), hosts } as ScaleResponse }]])
  if (hasCloud)
    clouds.set('aws', { at, response: responseOf(rented, { cpus: 4, memoryMiB: RENTED.memoryMiB, ...inCloud }) })
  return { definition, clouds }
}

function shapesOf(cluster: ReturnType<typeof clusterOf>): readonly WorkerShape[] {
  return [...workerShapes(withoutOwnCloud(cluster), new Map()), ...ownShapes(cluster)]
}

function decide(poll: Poll, jobs: Jobs, scene: Scene) {
  const { states = [], isBusy = false, rented = 0, forMs = 0 } = scene
  const nodes = [
    ...OWN.map((size, slot) => ({ ...size, cloud: 'own', slot, isBusy })).filter(
      ({ slot }) => (states[slot] ?? 'online') === 'online',
    ),
    ...Array.from({ length: rented }, (_, slot) => ({ ...RENTED, cloud: 'aws', slot, isBusy: false })),
  ]
  const joined = OWN.map((size, slot) => ({ ...size, cloud: 'own', slot, isBusy })).filter(
    ({ slot }) => scene.haveJoined && states[slot] === 'starting',
  )
  const members = [...nodes, ...joined].map((node) => {
    const slot = { service: 'worker', cloud: node.cloud, slot: node.slot, generation: 0 }
    return { role: 'worker', status: 'alive', slot, address: addressOf(node), isDraining: false } as const
  })
  const decideAt = (now: number, state = INITIAL_AUTOSCALER_STATE) => {
    const cluster = clusterOf(scene, now)
    const report = poll({ count: 1, cpus: 1, memoryMiB: 100, gpus: 0, machines: 1, ...jobs }, nodes, shapesOf(cluster))
    return decideScaling({ ...cluster, now, startedAt: 0, queue: queueReading(report, members, now) }, state)
  }
  return decideAt(1e6 + forMs, decideAt(1e6).state)
}

describe.each([
  ['Slurm', pollSlurm],
  ['HTCondor', pollCondor],
])('%s', (_, poll) => {
  const BUSY = { isBusy: true }
  const GPUS = { hasGpuService: true }
  test.each<[string, Jobs, Scene, readonly number[], string?]>([
    ['40 jobs fit on 56 own CPUs', { count: 40 }, {}, [0]],
    ['of 100 jobs, 44 overflow', { count: 100 }, {}, [11]],
    ['an offline machine takes none', { count: 100 }, { states: ['online', 'online', 'offline'] }, [15]],
    ['only rented workers are removed when idle', { count: 0 }, { rented: 5, forMs: 3_600_000 }, [0]],
    ['jobs with much memory fit own machines', { count: 10, memoryMiB: 30_000 }, {}, [0]],
    ['a large job waits for the large machine', { cpus: 32 }, BUSY, [0]],
    ['also while that is offline', { cpus: 32 }, { states: ['online', 'offline'] }, [0]],
    ['but not after it has left', { cpus: 32 }, { states: ['online', 'left'] }, [0], 'a worker has 16'],
    ['a GPU job waits for the own GPU', { gpus: 1 }, BUSY, [0]],
    ['no GPU is rented beside an idle one', { gpus: 1 }, GPUS, [0, 0]],
    ['GPUs are rented beside busy ones', { count: 3, gpus: 1 }, { ...GPUS, ...BUSY }, [0, 2]],
    ['a parallel job fits own machines', { cpus: 4, machines: 2 }, {}, [0]],
    ['a parallel job overflows as a whole', { cpus: 4, machines: 2 }, BUSY, [2]],
    ['own workers do not count toward "max"', { count: 60, memoryMiB: 12_000 }, BUSY, [20]],
    ['jobs wait for a worker that is starting', { count: 40 }, { states: ['online', 'starting'], forMs: 100_000 }, [0]],
    ['also once it has joined', { count: 40 }, { states: ['online', 'starting'], haveJoined: true }, [0]],
    ['but not forever', { count: 4 }, { states: ['paused', 'starting', 'failed'], forMs: 300_000 }, [1]],
    ['jobs that do not start on idle own workers overflow', { count: 8 }, { forMs: 150_000 }, [2]],
    ['or are reported, if nothing else fits', { cpus: 32 }, { forMs: 150_000 }, [0], 'did not start'],
    [
      'a spent budget leaves own workers alone',
      { count: 100 },
      { inCloud: { isSuspended: true, refusal: 'spent' } },
      [0],
    ],
    ['without a cloud, jobs just wait', { count: 100 }, { ...BUSY, hasCloud: false }, []],
    ['unless no machine fits', { cpus: 64 }, { hasCloud: false }, [], 'a worker has 32'],
  ])('%s', (_, jobs, scene, counts, notice) => {
    const { targets, notices, allowances } = decide(poll, jobs, scene)
    expect(targets.get('aws')?.map(({ count }) => count) ?? []).toEqual(counts)
    expect(notices.map(({ message }) => message)).toEqual(notice === undefined ? [] : [expect.stringContaining(notice)])
    expect([targets.get('own'), allowances.filter(({ cloud }) => cloud === 'own')]).toEqual([[], []])
  })
})

test('Slurm accepts a job for an offline machine, because it has a placeholder of its size', async () => {
  const commands: string[] = []
  const run = async (command: readonly string[]) => `${commands.push(command.join(' '))}`
  const shapes = shapesOf(clusterOf({ states: ['offline', 'offline', 'offline'] }, 0))
  await createPlaceholderReconciler({ clock: createVirtualClock(), log: silentLog, run })(
    shapes,
    new AbortController().signal,
  )
  expect(
    commands.flatMap((command) => /placeholder-worker-own-\S+\[1-1\] (.*) State/.exec(command)?.[1] ?? []),
  ).toEqual([
    'CPUs=8 RealMemory=14400 TmpDisk=40960 Feature=own',
    'CPUs=32 RealMemory=115200 TmpDisk=40960 Feature=own',
    'CPUs=16 RealMemory=57600 TmpDisk=40960 Gres=gpu:2,shard:120 Feature=own',
  ])
})

test('a Slurm job with 16 tasks on any number of nodes rents four, instead of waiting for a large own machine', () => {
  const shapes = shapesOf(clusterOf({}, 0))
  const { waiting } = decodeSlurmQueue(jobLine({ cpus: 16, memory: '100M' }), '', new Map(), { shapes }).report
  expect(waiting).toMatchObject([{ slots: 4, machines: 4 }])
})
