import { amendMachines, countMachines } from '@muster/clusters/operations/amend-machines.ts'
import { type DrainWish, drainedAfter } from '@muster/clusters/operations/drain-machines.ts'
import type { Course } from '@muster/clusters/operations/move-workers.ts'
import { changesNothing, deploymentSteps } from '@muster/clusters/planning/deployment-steps.ts'
import type { CountWish } from '@muster/clusters/planning/machine-targets.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import type { Amendment, ClusterView } from '@muster/protocol/wire/cluster-orders.ts'
import type { Deployment, ReplacedMachine } from '@muster/protocol/wire/deployments.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError, isAbort } from '../cli-error.ts'
import { progressTable, stepLines } from '../deployment-tables.ts'
import { watchDeployment } from '../watch-deployment.ts'
import type { CliWorld } from '../world.ts'
import { agentSource } from './agent-source.ts'
import type { OpenAgent } from './with-agent.ts'

/** Changes how many machines a cluster has, without the coordinator. @throws {DeployError} count-refused, machines-missing */
export async function scaleVia(
  world: CliWorld,
  agent: OpenAgent,
  counts: readonly CountWish[],
  isWaiting: boolean,
): Promise<ExitCode> {
  const { client, view } = agent
  const { terminal } = world
  const { definition, name } = view
  const { machines } = view.deployment
  const wanted = countMachines({ definition, machines }, counts)
  const next = { definition, machines: amendMachines({ definition, machines }, wanted) }
  const steps = deploymentSteps({ definition, machines }, next)
  terminal.note(stepLines(terminal, steps).join('\n'))
  const source = agentSource(client)
  // What has happened before is not shown again.
  await source.news()
  const changed = changesNothing(steps)
    ? view
    : await client.amend(view, { ...asItIs(view), machines: wanted.filter(({ count }) => count > 0) })
  const result = { cluster: name, machines: changed.deployment.machines, steps }
  if (!isWaiting) {
    terminal.print(`${name} is being changed: see it with "muster cluster show ${name} --via".`)
    terminal.printJson({ ...result, isReady: false })
    return EXIT.done
  }
  const { progress } = await watchDeployment(world, source, view)
  terminal.print(progressTable(terminal, progress))
  terminal.printJson({ ...result, isReady: progress.isDone, services: progress.services })
  return progress.isDone ? EXIT.done : EXIT.failed
}

/**
 * Drains machines or has them work again, without the coordinator.
 *
 * @throws {DeployError} as `drainedAfter`; {OrderError} refused
 */
export async function drainVia({ client, view }: OpenAgent, wish: DrainWish): Promise<Deployment> {
  const drained = drainedAfter(view.deployment, wish)
  return (await client.amend(view, { ...asItIs(view), drained })).deployment
}

/** Pauses a cluster or ends its pause, without the coordinator. @throws {OrderError} refused */
export async function pauseVia({ client, view }: OpenAgent, isPaused: boolean): Promise<Deployment> {
  return (await client.amend(view, { ...asItIs(view), isPaused })).deployment
}

/** Replaces a machine that is gone for good, without the coordinator. @throws {OrderError} refused */
export async function replaceVia({ client, view }: OpenAgent, replaced: ReplacedMachine): Promise<Deployment> {
  return (await client.amend(view, { ...asItIs(view), replaced })).deployment
}

/** Has workers leave clouds, without the coordinator. @throws {OrderError} refused */
export async function leaveVia({ client, view }: OpenAgent, course: Course): Promise<Deployment> {
  const { destination: _, ...rest } = asItIs(view)
  return (await client.amend(view, { ...rest, ...course })).deployment
}

/** A change that changes nothing yet. */
function asItIs({ deployment }: ClusterView): Extract<Amendment['change'], { readonly type: 'machines' }> {
  const machines = deployment.machines.filter(({ count }) => count > 0)
  return {
    type: 'machines',
    machines: machines.map(({ service, cloud, count }) => ({ service, cloud, count })),
    drained: deployment.drained ?? [],
    isPaused: deployment.isPaused ?? false,
    leaving: deployment.leaving ?? [],
    ...(deployment.destination === undefined ? {} : { destination: deployment.destination }),
  }
}

/** Ends all machines of a cluster, without the coordinator, which forgets it later. */
export async function endVia(world: CliWorld, { client, view }: OpenAgent, isSure: boolean): Promise<ExitCode> {
  const { terminal, signal } = world
  const { id, name, deployment } = view
  const count = deployment.clouds.reduce((sum, { machines }) => sum + machines.length, 0)
  if (!isSure && !(await terminal.confirm(`End ${countWords(count, 'machine')} of ${name} (${id})?`, signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  const source = agentSource(client)
  await source.news()
  if (deployment.state === 'running') await client.amend(view, { type: 'end' })
  try {
    await watchDeployment(world, source, view)
  } catch (error) {
    if (isAbort(error)) terminal.note('Its machines are being ended all the same.')
    throw error
  }
  terminal.print(
    `No machine of ${name} is left. When the coordinator answers, "muster cluster delete ${name}" forgets it.`,
  )
  terminal.printJson({ clusterId: id, isDeleted: false, machines: 0 })
  return EXIT.done
}
