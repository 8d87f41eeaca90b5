import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { CloudPhase, ScaleTarget } from '@muster/protocol/wire/scaling.ts'
import { type Boot, bootLimitMs, withBoot } from '../autoscaler/boot-limit.ts'
import { FIRST_PHASE, isSpareCloud } from '../autoscaler/cloud-phase.ts'
import type { HeardCloud, ScalingDecision } from '../autoscaler/decide-machines.ts'
import { queueOwner, scalableServices } from '../autoscaler/scalable-services.ts'
import { bootMs, type Farm, type FarmMachine, type FarmOptions } from './farm.ts'
import { createFarmBudget } from './farm-budget.ts'

/** What is wrong with a simulated cloud. */
export interface CloudTrouble {
  /** Machines that it has room for. Its agent finds out by asking. */
  readonly capacity?: number
  /** Its fixed services never come to work. */
  readonly isBroken?: boolean
}

/** What a simulated cluster depends on. */
export interface FarmCloudsOptions extends FarmOptions {
  /** By name of the cloud. */
  readonly troubles?: ReadonlyMap<string, CloudTrouble>
  /** Epoch milliseconds of the first job, for the days and months of a budget. @default 0 */
  readonly beganAt?: number
}

/** A cloud was opened or closed, or its services have begun to work. */
export interface PhaseChange extends CloudPhase {
  readonly cloud: string
}

/** Plays the agents of a cluster's clouds, which start and end the machines of a farm as its head says. */
export interface FarmClouds {
  hear(farm: Farm): ReadonlyMap<string, HeardCloud>
  follow(farm: Farm, decision: ScalingDecision): void
  /** Oldest first. */
  readonly changes: readonly PhaseChange[]
  /** Time of all machines that fixed services had in clouds that were opened. */
  readonly spareMs: number
  /** For how long a budget of machine hours was spent. */
  readonly budgetSpentMs: number
}

interface FarmCloud {
  readonly name: string
  readonly capacity: number
  readonly isBroken: boolean
  /** Undefined when it is always used. */
  phase: CloudPhase | undefined
  /** When its fixed services work. */
  readyAt: number
  /** Machines that the cloud has not made yet, by service. */
  readonly waiting: Map<string, number>
  /** It has refused machines: how often in a row, and when it is asked again. */
  full: { readonly times: number; readonly until: number } | undefined
}

/** Until a full cloud is asked again, as agents do: twice as long after each time. */
const FIRST_PAUSE_MS = 180_000
const LONGEST_PAUSE_MS = 1_800_000

export function createFarmClouds(definition: ClusterDefinition, options: FarmCloudsOptions): FarmClouds {
  const services = scalableServices(definition.services)
  const clouds = farmClouds(definition, options.troubles ?? new Map())
  const budget = createFarmBudget(definition.budget, options.beganAt ?? 0)
  const joined = new WeakSet<FarmMachine>()
  let boots: readonly Boot[] = []
  const changes: PhaseChange[] = []
  let [heardAt, spareMs] = [0, 0]
  const limitMs = () => bootLimitMs(boots.map(({ ms }) => ms))

  const fixedIn = ({ name, phase }: FarmCloud) =>
    definition.services.reduce((sum, { kind, count = 1 }) => {
      if (kind === 'per-cloud') return sum + (phase?.state === 'closed' ? 0 : count)
      return sum + (kind === 'singleton' && name === homeOf(definition) ? count : 0)
    }, 0)

  const answerOf = (farm: Farm, cloud: FarmCloud): HeardCloud => {
    const own = farm.machines.filter((machine) => machine.cloud === cloud.name)
    const { phase, full } = cloud
    const isFull = full !== undefined && farm.now < full.until
    const why = budget.refusal ?? (isFull ? 'quota: no more instances' : undefined)
    const states = services.map(({ name: service }) => {
      const there = own.filter((machine) => machine.service.name === service)
      const live = there.filter(({ joinsAt }) => joinsAt <= farm.now).length
      const coming = there.length - live + (why === undefined ? (cloud.waiting.get(service) ?? 0) : 0)
      const refusal = why === undefined ? {} : { refusal: why }
      const allowed = there.length + (cloud.waiting.get(service) ?? 0)
      return { service, live, coming, draining: 0, drained: 0, allowed, ...refusal }
    })
    return {
      at: farm.now,
      answer: {
        ...{ number: 0, isReady: farm.now >= cloud.readyAt, machines: own.length + fixedIn(cloud), services: states },
        ...{ bootLimitMs: limitMs(), ...(phase === undefined ? {} : { phase }) },
      },
    }
  }

  const follow = (farm: Farm, cloud: FarmCloud, { service: name, count, idle }: ScaleTarget) => {
    const service = services.find((one) => one.name === name)
    if (service === undefined) return
    const own = () => farm.machines.filter((one) => one.cloud === cloud.name && one.service === service)
    for (const machine of own()) {
      if (idle.includes(machine.slot) && machine.usedSlots === 0) farm.end(machine)
    }
    const missing = Math.max(0, count - own().length)
    cloud.waiting.set(name, missing)
    if (missing === 0 || budget.refusal !== undefined || farm.now < (cloud.full?.until ?? 0)) return
    const here = farm.machines.filter((machine) => machine.cloud === cloud.name).length + fixedIn(cloud)
    const started = Math.min(missing, Math.max(0, cloud.capacity - here))
    for (let index = 0; index < started; index += 1) farm.start(service, cloud.name)
    cloud.waiting.set(name, missing - started)
    const times = started === 0 ? (cloud.full?.times ?? 0) : 0
    const until = farm.now + Math.min(FIRST_PAUSE_MS * 2 ** times, LONGEST_PAUSE_MS)
    cloud.full = missing > started ? { times: times + 1, until } : undefined
  }

  const enter = (farm: Farm, cloud: FarmCloud, phase: CloudPhase | undefined) => {
    if (phase === undefined || phase.state === cloud.phase?.state) return
    if (phase.state === 'opening') cloud.readyAt = cloud.isBroken ? Infinity : farm.now + bootUntilReady(options)
    if (phase.state === 'closed') cloud.readyAt = Infinity
    cloud.phase = phase
    changes.push({ cloud: cloud.name, ...phase })
  }

  return {
    changes,
    get spareMs() {
      return spareMs
    },
    get budgetSpentMs() {
      return budget.spentMs
    },
    hear(farm) {
      const fixed = clouds.reduce((sum, cloud) => sum + fixedIn(cloud), 0)
      budget.count(farm.now, farm.machines.length + fixed)
      for (const machine of farm.machines) {
        if (joined.has(machine)) continue
        if (machine.joinsAt <= farm.now) {
          joined.add(machine)
          boots = withBoot(boots, { order: machine.slot, ms: machine.joinsAt - machine.askedAt })
        } else if (farm.now - machine.askedAt > limitMs()) farm.end(machine)
      }
      for (const cloud of clouds) if (cloud.phase !== undefined) spareMs += fixedIn(cloud) * (farm.now - heardAt)
      heardAt = farm.now
      return new Map(clouds.map((cloud) => [cloud.name, answerOf(farm, cloud)]))
    },
    follow(farm, { targets, phases }) {
      for (const cloud of clouds) {
        enter(farm, cloud, phases.get(cloud.name))
        for (const target of targets.get(cloud.name) ?? []) follow(farm, cloud, target)
      }
    },
  }
}

function farmClouds(definition: ClusterDefinition, troubles: ReadonlyMap<string, CloudTrouble>): readonly FarmCloud[] {
  const head = queueOwner(definition.services)?.name ?? ''
  const machines = [{ service: head, cloud: homeOf(definition), count: 1 }]
  return definition.clouds.map(({ name }) => {
    const { capacity = Infinity, isBroken = false } = troubles.get(name) ?? {}
    const isSpare = isSpareCloud({ definition, machines }, name)
    const phase = isSpare ? FIRST_PHASE : undefined
    return { name, capacity, isBroken, phase, readyAt: isSpare ? Infinity : 0, waiting: new Map(), full: undefined }
  })
}

/** The cloud of the head: where the most weight is. */
function homeOf({ clouds }: ClusterDefinition): string {
  const [home] = clouds.toSorted((one, other) => (other.weight ?? 1) - (one.weight ?? 1))
  return home?.name ?? ''
}

/** One that does not join is replaced after its limit. */
function bootUntilReady(options: FarmOptions): number {
  const needed = bootMs(options)
  return Number.isFinite(needed)
    ? needed
    : bootLimitMs([]) + bootMs({ ...options, boots: { ...options.boots, lost: 0 } })
}
