import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { endDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { dataLossOfDeletion } from '@muster/clusters/operations/data-loss.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom, type Random } from '@muster/runtime/time/random.ts'
import { deployAs } from '../owner.ts'
import { until } from '../until.ts'
import { keepEvidence } from './evidence.ts'
import { type DesiredMachines, type Joins, whatIsLeft, whatIsMissing } from './judge.ts'
import type { KillWorld } from './kill-world.ts'
import { machineProcesses } from './snapshot.ts'

/** One step of a cluster's life, during which something was killed. */
export interface KilledStep {
  readonly step: 'deploy' | 'change' | 'delete'
  readonly victim: string
  /** Time from the start of the step to the kill. */
  readonly killedAfterMs: number
  /** Time from the kill until the desired state was reached. */
  readonly healedAfterMs: number
}

/** Approximate step durations when nothing is killed. */
const STEP_MS = { deploy: 8_000, change: 5_000, delete: 3_000 } as const
const POLL_INTERVAL_MS = 500
/**
 * A run that makes no progress for this long is stuck. No timeout in the programs is longer, and each machine advances
 * within this time even under load.
 */
const STUCK_MS = 180_000
const options = { signal: new AbortController().signal }

/**
 * Deploys, changes and deletes a cluster. During each step, the coordinator, a cloud agent or a machine is killed at a
 * time chosen by the seed.
 *
 * @throws {Error} if the run stalls before the desired state, or a slot ever had two members; the message points to the
 * logs
 */
export async function runWithKills(world: KillWorld, seed: number): Promise<readonly KilledStep[]> {
  try {
    return await run(world, seed)
  } catch (cause) {
    const logs = await keepEvidence(world, `seed-${seed}`)
    throw new Error(`seed ${seed}: ${messageOf(cause)}\nlogs: ${logs}`, { cause })
  }
}

async function run(world: KillWorld, seed: number): Promise<readonly KilledStep[]> {
  const random = createSeededRandom(seed)
  const name = `farm-${seed}`
  const joins: Joins = new Map()
  const steps: KilledStep[] = []

  const deploy = async ({ workers, version }: Omit<DesiredMachines, 'cluster'>) => {
    const counts = [{ service: 'worker', cloud: undefined, count: workers }]
    return (await deployAs(world.client, { name, definition: definitionOf(version), counts }, options.signal)).cluster
      .id
  }

  const killDuring = async (
    step: KilledStep['step'],
    act: () => Promise<string>,
    whatIsOpen: (id: string) => Promise<readonly string[]>,
  ) => {
    const killedAfterMs = random.integer(STEP_MS[step])
    const begun = persist(act)
    begun.catch(() => undefined)
    await systemClock.sleep(killedAfterMs)
    const killedAt = systemClock.monotonic()
    const victim = await killSomething(world, random)
    const id = await begun
    await settled(`${step}, ${victim} killed after ${killedAfterMs} ms`, () => whatIsOpen(id))
    steps.push({ step, victim, killedAfterMs, healedAfterMs: systemClock.monotonic() - killedAt })
    return id
  }

  const first = { workers: 2, version: 1 }
  const second = { workers: random.integer(2) === 0 ? 1 : 3, version: 2 }
  await killDuring(
    'deploy',
    () => deploy(first),
    (cluster) => whatIsMissing(world, { cluster, ...first }, joins),
  )
  const id = await killDuring(
    'change',
    () => deploy(second),
    (cluster) => whatIsMissing(world, { cluster, ...second }, joins),
  )
  const undeploy = async () => {
    const deleteData = dataLossOfDeletion(await world.api.clusters.deployment(id)).map(({ machine }) => machine)
    await endDeployment(world.client, { id, name }, { ...options, deleteData, now: systemClock.now() })
    return id
  }
  await killDuring('delete', undeploy, (cluster) => whatIsLeft(world, cluster))
  return steps
}

function definitionOf(version: number): ClusterDefinition {
  return {
    services: [
      { name: 'head', kind: 'singleton', context: 'head@1' },
      { name: 'worker', kind: 'scalable', min: 0, max: 5, context: `worker@${version}`, dependsOn: ['head'] },
    ],
    clouds: ['north', 'south'].map((name) => ({ name, weight: 1 })),
  }
}

/** Waits until nothing is pending, however slow the host is. @throws {Error} if there is no progress */
async function settled(what: string, whatIsOpen: () => Promise<readonly string[]>): Promise<void> {
  let last = ''
  let since = systemClock.monotonic()
  for (;;) {
    const open = (await whatIsOpen()).join('\n')
    if (open === '') return
    if (open !== last) since = systemClock.monotonic()
    last = open
    if (systemClock.monotonic() - since > STUCK_MS) throw new Error(`${what}: it stays like this:\n${open}`)
    await systemClock.sleep(POLL_INTERVAL_MS)
  }
}

/** Retries a request that failed because the coordinator was killed, as a user would. */
function persist<T>(act: () => Promise<T>): Promise<T> {
  return until('the coordinator to take it', async () => {
    try {
      return await act()
    } catch (error) {
      if (error instanceof ApiError && error.isTransient) return undefined
      throw error
    }
  })
}

/** @returns a description of the victim; everything except machines is restarted */
async function killSomething({ coordinator, clouds }: KillWorld, random: Random): Promise<string> {
  const chosen = random.integer(4)
  const cloud = clouds[chosen]
  if (cloud !== undefined) {
    await cloud.restart()
    return `the agent of ${cloud.name}`
  }
  const machines = clouds.flatMap((one) => [...machineProcesses(one)])
  const [machine, groups] = machines[random.integer(Math.max(1, machines.length))] ?? []
  if (chosen === 2 && machine !== undefined && groups !== undefined) {
    for (const group of groups) process.kill(-group, 'SIGKILL')
    // With its folder left, it would only be powered off, and its agent would start it again or wait for it.
    for (const one of clouds) rmSync(join(one.machines, machine), { recursive: true, force: true, maxRetries: 5 })
    return `the machine ${machine}`
  }
  await coordinator.kill()
  await coordinator.start()
  return 'the coordinator'
}
