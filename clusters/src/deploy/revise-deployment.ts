import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import type { ClusterDefinition, ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type {
  DeployedCloud,
  Deployment,
  DesiredState,
  MachineRequests,
  ReplacedMachine,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { isSameMachine } from '../definition/slots.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { replaceLostMachine } from '../planning/singletons.ts'
import { type ClusterReference, isLatestRevision, readCluster, type VerifiedCluster } from './read-cluster.ts'
import { type ClusterChange, type SignOptions, signCluster } from './sign-cluster.ts'

/** Maximum number of attempts when concurrent changes conflict. */
const MAX_ATTEMPTS = 5

/** Fields to change in a running deployment. Setting `leaving` also replaces `destination`. */
export interface DeploymentPatch
  extends Partial<Pick<DesiredState, 'drained' | 'isPaused' | 'leaving' | 'destination'>>,
    MachineRequests {
  readonly replaced?: ReplacedMachine
}

/**
 * Reads, verifies, changes and signs a cluster, and starts again if it was changed concurrently.
 *
 * @param change - called once per attempt; undefined leaves the cluster as it is
 * @returns the definition that is now in effect, if anything was signed
 * @throws as `readCluster` and `signCluster`
 */
export async function updateCluster(
  client: OwnerClient,
  cluster: ClusterReference,
  change: (current: VerifiedCluster) => ClusterChange | undefined | Promise<ClusterChange | undefined>,
  options: SignOptions,
): Promise<SignedDefinition | undefined> {
  client.requireAdmitted()
  return await retryOnConflict(async () => {
    const current = await readCluster(client, cluster, { signal: options.signal })
    const next = await change(current)
    return next && (await signCluster(client, current, next, options))
  })
}

/** Repeats a read and a signed change if the cluster was changed in between. */
export async function retryOnConflict<T>(update: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await update()
    } catch (error) {
      const isConflict = error instanceof ApiError && error.code === 'deployment-changed'
      if (!isConflict || attempt >= MAX_ATTEMPTS) throw error
    }
  }
}

/**
 * Drains, moves, replaces or stops machines, or pauses the cluster. The definition stays as deployed, even if a newer
 * version has been saved.
 *
 * @param patch - called once per attempt, with the verified desired state and the agents' reports
 * @throws {DeployError} cluster-ending; as `updateCluster`
 */
export async function reviseDeployment(
  client: OwnerClient,
  cluster: ClusterReference,
  patch: (current: Deployment, definition: ClusterDefinition) => DeploymentPatch,
  options: SignOptions,
): Promise<Deployment> {
  const fetchView = () => client.api.clusters.deployment(cluster.id, { signal: options.signal })
  const change = async (current: VerifiedCluster) => {
    const view = await fetchView()
    const { state, definition } = requireDeployed(current)
    if (state.isEnding) throw new DeployError('cluster-ending', `The machines of ${cluster.name} are being deleted`)
    const existing = withoutGoneMachines(state, view)
    const { replaced, leaving, destination, ...rest } = patch(withVerifiedState(view, existing), definition)
    const deployed = { revision: current.lastRevision, definition, machines: state.machines }
    const machines = replaced === undefined ? state.machines : [...replaceLostMachine(deployed, replaced)]
    // A confirmation covers one change only.
    const { destination: _destination, deleteData: _deleteData, ...base } = existing
    const course = leaving === undefined ? { destination: state.destination } : { leaving, destination }
    return { state: { ...base, ...rest, machines, ...withoutUndefined(course) } }
  }
  await updateCluster(client, cluster, change, options)
  return await fetchView()
}

/** Options for `endDeployment`. */
export interface EndOptions extends SignOptions, Pick<MachineRequests, 'deleteData'> {
  /** Clouds whose agents are permanently gone. Any machines left there are written off. */
  readonly forgotten?: readonly string[]
  /** Whether the head cancels all jobs. Otherwise workers finish theirs first. @default false */
  readonly cancelsJobs?: boolean | undefined
}

/**
 * Deletes all machines of a cluster. Repeating it only writes off more clouds, or confirms the loss of more disks.
 *
 * @throws as `updateCluster`, unless all clouds are offline and written off: that deletes nothing, so it needs no
 * signature
 */
export async function endDeployment(
  client: OwnerClient,
  cluster: ClusterReference,
  { forgotten = [], deleteData = [], cancelsJobs: isCanceling, ...options }: EndOptions,
): Promise<Deployment> {
  const { clusters } = client.api
  const call = { signal: options.signal }
  const view = await clusters.deployment(cluster.id, call)
  if (view.state === 'ended') return view
  const unknown = forgotten.find((name) => !view.clouds.some((cloud) => cloud.name === name))
  if (unknown !== undefined) {
    throw new DeployError('unknown-cloud', `${cluster.name} has no machines in a cloud named ${unknown}`, {
      hint: `Its clouds are ${view.clouds.map(({ name }) => name).join(', ')}.`,
    })
  }
  const change = (current: VerifiedCluster) => {
    const { state } = requireDeployed(current)
    const confirmed = state.isEnding ? (state.deleteData ?? []) : []
    const added = deleteData.filter((slot) => !confirmed.some((other) => isSameMachine(slot, other)))
    const cancelsJobs = isCanceling === true || state.cancelsJobs
    const isSame = state.isEnding && added.length === 0 && cancelsJobs === state.cancelsJobs
    if (isSame && isLatestRevision(current)) return undefined
    const machines = state.machines.map((entry) => ({ ...entry, count: 0 }))
    const ended = { isEnding: true, machines, drained: [], isPaused: false, leaving: [] }
    // The next deployment gives the users the same uids.
    const kept = withoutUndefined({ roster: state.roster, cancelsJobs, earlierCosts: state.earlierCosts })
    return { state: { ...ended, ...kept, deleteData: [...confirmed, ...added] } }
  }
  try {
    await updateCluster(client, cluster, change, options)
  } catch (error) {
    // Without a signed end, an agent that is online would keep the machines and have the cluster listed again.
    const isGone = ({ name, isOnline, ending }: DeployedCloud) =>
      forgotten.includes(name) && (!isOnline || ending !== undefined)
    const isWrittenOff = forgotten.length > 0 && view.clouds.every(isGone)
    if (!isWrittenOff || error instanceof ApiError || options.signal?.aborted === true) throw error
  }
  return await (forgotten.length > 0
    ? clusters.writeOff(cluster.id, { forget: forgotten.join(','), signal: call.signal })
    : clusters.deployment(cluster.id, call))
}

/** The coordinator's view of a deployment, with the desired state replaced by the verified one. */
export function withVerifiedState(view: Deployment, state: DesiredState): Deployment {
  const {
    destination: _destination,
    stopped: _stopped,
    restarts: _restarts,
    toReplace: _toReplace,
    deleteData: _deleteData,
    deleteDataAtEnd: _deleteDataAtEnd,
    ...reports
  } = view
  const {
    isEnding: _isEnding,
    roster: _roster,
    earlierCosts: _earlierCosts,
    cancelsJobs: _cancelsJobs,
    ...desired
  } = state
  return { ...reports, ...desired }
}

/** Drops the requests for machines that no agent reports any longer, so that the lists do not grow forever. */
export function withoutGoneMachines(state: DesiredState, { clouds }: Pick<Deployment, 'clouds'>): DesiredState {
  const exists = (slot: ClusterSlot) =>
    clouds.some(({ name, machines }) => machines.some((machine) => isSameMachine(slot, { ...machine, cloud: name })))
  const { drained, stopped, restarts, toReplace, deleteData } = state
  const lists = {
    stopped: stopped?.filter(exists),
    restarts: restarts?.filter(exists),
    toReplace: toReplace?.filter(exists),
    deleteData: deleteData?.filter(exists),
  }
  return { ...state, drained: drained.filter(exists), ...withoutUndefined(lists) }
}

/** A cluster's deployed definition and desired state. @throws {DeployError} not-deployed */
export function requireDeployed({ name, active, deployment }: Pick<VerifiedCluster, 'name' | 'active' | 'deployment'>) {
  if (active !== undefined && deployment !== undefined)
    return { definition: active.definition, state: deployment.state }
  throw new DeployError('not-deployed', `${name} is not deployed`, { hint: 'Deploy it with "muster up".' })
}
