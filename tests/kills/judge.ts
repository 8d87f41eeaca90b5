import { readdirSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { MemberLine } from '@muster/vm-agent/control/messages.ts'
import type { KillWorld } from './kill-world.ts'
import { formatSlot, machineProcesses, queryMachine, recordedMachines } from './snapshot.ts'

/** A cluster's desired state. */
export interface DesiredMachines {
  readonly cluster: string
  /** In addition to one head. */
  readonly workers: number
  /** Version of the workers' context. */
  readonly version: number
}

/** All members that ever occupied a slot, by slot and generation. */
export type Joins = Map<string, Set<string>>

type RecordedMachine = ReturnType<typeof recordedMachines>[number]

/**
 * Describes the differences from the desired state. Empty once agent state, mesh and processes agree that exactly the
 * desired machines exist, each with its context.
 *
 * @param joins - members seen so far; updated in place
 * @throws {Error} if a slot has had two members or a machine has two processes, which can never be corrected later
 */
export async function whatIsMissing(
  { api, clouds }: KillWorld,
  desired: DesiredMachines,
  joins: Joins,
): Promise<readonly string[]> {
  const running = clouds.flatMap((cloud) =>
    [...machineProcesses(cloud)].map(([name, groups]) => ({ cloud, name, groups })),
  )
  const duplicate = running.find(({ groups }) => groups.size > 1)
  if (duplicate !== undefined) throw new Error(`${duplicate.name} runs ${duplicate.groups.size} times`)
  const deployment = await api.clusters.deployment(desired.cluster).catch(() => undefined)
  if (deployment === undefined) return ['the coordinator does not answer']
  const machines = recordedMachines(deployment)
  for (const machine of machines) noteJoin(joins, machine)
  const recorded = recordedButMissing(deployment, machines, desired)
  const names = running.map(({ name }) => name).toSorted()
  const instances = machines.map(({ instance = 'none' }) => instance).toSorted()
  if (!isDeepStrictEqual(names, instances)) {
    return [...recorded, `there run ${names.join(' ')}; the ledgers have ${instances.join(' ')}`]
  }
  if (recorded.length > 0) return recorded
  const views = await Promise.all(
    running.map(async ({ cloud, name }) => ({
      name,
      view: (await queryMachine(cloud.machines, name, { command: 'members', follow: 'no' }))?.members,
    })),
  )
  for (const member of views.flatMap(({ view = [] }) => view)) if (isMachine(member)) noteJoin(joins, member)
  return views.flatMap((one) => inViewMissing(one, machines))
}

function recordedButMissing(
  { clouds, revision }: Deployment,
  machines: readonly RecordedMachine[],
  { workers, version }: DesiredMachines,
): readonly string[] {
  const behind = clouds.filter((cloud) => !cloud.isOnline || cloud.revision !== revision)
  const services = machines.map(({ service }) => service).toSorted()
  const isComplete = isDeepStrictEqual(services, ['head', ...Array.from({ length: workers }, () => 'worker')])
  return [
    ...behind.map(
      ({ name, isOnline, revision: listed }) => `${name} is ${isOnline ? `at revision ${listed}` : 'offline'}`,
    ),
    ...(isComplete ? [] : [`the ledgers have ${services.join(' ')}; wanted are ${workers} workers`]),
    ...machines
      .filter((machine) => !isConfigured(machine, machine.service === 'worker' ? version : 1))
      .map((machine) => `${formatSlot(machine)}: ${formatMachine(machine)}`),
  ]
}

function isConfigured({ phase, context }: RecordedMachine, version: number): boolean {
  return phase === 'joined' && context?.state === 'configured' && context.version === version
}

function formatMachine({ phase, context, reason = '' }: RecordedMachine): string {
  const text = context === undefined ? 'no context' : `version ${context.version} ${context.state}`
  return `${phase}, ${text} ${reason}`.trim()
}

/** Every machine knows the head, and none that is gone. Workers need not know each other: see `mesh/src/records/topics.ts`. */
function inViewMissing(
  { name, view }: { readonly name: string; readonly view: readonly MemberLine[] | undefined },
  machines: readonly RecordedMachine[],
): readonly string[] {
  if (view === undefined) return [`${name} does not answer`]
  const alive = view.filter((member) => member.status === 'alive' && isMachine(member)).map(({ peer }) => peer)
  const unknown = machines.filter(({ service, peer = '' }) => service === 'head' && !alive.includes(peer))
  const strangers = alive.filter((peer) => machines.every((machine) => machine.peer !== peer))
  return [
    ...unknown.map((machine) => `${name} does not see ${formatSlot(machine)}`),
    ...strangers.map((peer) => `${name} still sees ${peer}`),
  ]
}

function isMachine({ role }: MemberLine): boolean {
  return role !== 'cloud-agent' && role !== 'coordinator'
}

type Holder = Parameters<typeof formatSlot>[0] & { readonly peer?: string | undefined }

function noteJoin(joins: Joins, holder: Holder): void {
  if (holder.peer === undefined) return
  const slotKey = formatSlot(holder)
  const peers = joins.get(slotKey) ?? new Set()
  joins.set(slotKey, peers.add(holder.peer))
  if (peers.size > 1) throw new Error(`${slotKey} has had ${peers.size} members`)
}

/** Lists what remains of a cluster being deleted: processes, folders and the cluster itself. */
export async function whatIsLeft({ api, clouds }: KillWorld, cluster: string): Promise<readonly string[]> {
  const deployment = await api.clusters.deployment(cluster).catch(() => undefined)
  return [
    ...(deployment?.state === 'ended' ? [] : [`the cluster is ${deployment?.state ?? 'unknown'}`]),
    ...clouds.flatMap((cloud) => [...machineProcesses(cloud).keys()].map((name) => `${name} runs`)),
    ...clouds.flatMap(({ machines }) => readdirSync(machines).map((name) => `the folder ${name}`)),
  ]
}
