import { clusterTag, parseInstanceName } from '@muster/clouds/cloud/instance-name.ts'
import { isActive } from '@muster/gateway/access/gateway-records.ts'
import { type Inventory, inventoryOf } from '@muster/gateway/inventory.ts'
import { isLocalCluster } from '@muster/jobs/cluster/local-connection.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { INVITED_HINT } from '@muster/runtime/workstation/explain-hop.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, type UpState } from '../files/up-state.ts'
import { findSleepState } from '../ssh/wake.ts'
import { formatTable } from '../terminal/table.ts'
import { findAndListAccount } from '../up/targets.ts'
import { formatQueuedJobs, readQueuedJobs } from './queued-jobs.ts'
import type { Screen } from './screen.ts'

const CLOUD_TIMEOUT_MS = 60_000

/** What an invited user can see of a cluster. @throws {CliError} cluster-unreachable */
export async function readInvitedScreen(deps: CliDeps, host: string): Promise<Screen> {
  const queue = await readQueuedJobs(deps, host)
  const state = findSleepState(queue.problem ?? '')
  if (state !== undefined) {
    const parts = [
      state === 'asleep' ? `${host} is asleep. "ssh ${host}" or "muster run" wakes it.` : `${host} is waking up.`,
    ]
    return { parts, json: { cluster: { name: host }, status: { state } }, fingerprint: parts }
  }
  if (queue.problem !== undefined)
    throw new CliError('cluster-unreachable', queue.problem, { hint: queue.hint ?? INVITED_HINT })
  return {
    parts: [
      `${host} is up. Log in with "ssh ${host}".`,
      formatQueuedJobs(deps, queue) || 'No jobs are running or waiting.',
    ],
    json: { cluster: { name: host }, queue },
    fingerprint: queue.jobs.map(({ id, state }) => [id, state]),
  }
}

/** What ssh and the clouds' own APIs know about a cluster. Undefined if this computer can use neither. */
export async function readWithoutCoordinator(
  deps: CliDeps,
  state: UpState,
  { name, host }: { readonly name: string; readonly host: string | undefined },
): Promise<Omit<Screen, 'fingerprint'> | undefined> {
  const saved = entryOf(state.clusters, name)
  const own = saved?.clouds.filter((cloud) => isActive(entryOf(state.clouds, cloud))) ?? []
  if (host === undefined && own.length === 0) return undefined
  const queue = host === undefined ? undefined : await readQueuedJobs(deps, host)
  const clouds = []
  // One at a time, because each may prompt for a password.
  for (const cloud of own) clouds.push({ cloud, ...(await listCloud(deps, state, cloud, saved?.deployed?.id)) })
  const rows = clouds.flatMap(({ cloud, instances }) =>
    instances.map((one) => [cloud, one.role, one.state, one.addresses.join(', '), one.id]),
  )
  const isReached = queue !== undefined && queue.problem === undefined
  const success = (await isLocalCluster(deps, host ?? '')) ? 'Its queue responds' : `"ssh ${host}" works`
  return {
    parts: [
      `${printable(name)}: its health and cost are not known without the coordinator`,
      isReached ? `${success}${queue.jobs.length === 0 ? ', and no jobs are listed' : ''}.` : '',
      queue === undefined ? '' : formatQueuedJobs(deps, queue),
      rows.length === 0 ? '' : formatTable(deps.terminal, ['CLOUD', 'ROLE', 'STATE', 'ADDRESSES', 'INSTANCE'], rows),
      clouds
        .flatMap(({ cloud, problem }) => (problem === undefined ? [] : `${cloud}: ${printable(problem)}`))
        .join('\n'),
    ],
    json: { cluster: { name }, queue, clouds },
  }
}

async function listCloud(deps: CliDeps, state: UpState, cloud: string, clusterId: string | undefined) {
  const limit = timeoutSignal(deps.clock, CLOUD_TIMEOUT_MS, deps.signal)
  try {
    const { inventories, gateway = '' } = await findAndListAccount({ ...deps, signal: limit.signal }, state, { cloud })
    const { instances, machines } = inventoryOf(inventories, gateway)
    const ofCluster = machines.filter(
      ({ tags }) => parseInstanceName(tags?.name ?? '')?.clusterTag === clusterTag(clusterId ?? ''),
    )
    const isRunning = instances.some((one) => one.state === 'running')
    return {
      instances: [...withRole('gateway', instances), ...withRole('machine', ofCluster)],
      problem: isRunning
        ? undefined
        : 'its gateway is not running, so no workers are launched or deleted there. Run "muster up" to repair it.',
    }
  } catch (error) {
    deps.signal.throwIfAborted()
    if (limit.signal.aborted) return { instances: [], problem: 'its API does not respond' }
    if (error instanceof CodedError)
      return { instances: [], problem: `its machines could not be listed: ${error.message}` }
    throw error
  } finally {
    limit.cancel()
  }
}

function withRole(role: 'gateway' | 'machine', instances: Inventory['instances']) {
  return instances.map(({ id, state, addresses }) => ({ role, id, state, addresses }))
}
