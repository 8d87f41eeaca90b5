import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { clusterTag, instanceName, parseInstanceName } from '@muster/clouds/cloud/instance-name.ts'
import { hasRemovable, type Inventory, nameOfVolume } from '@muster/gateway/inventory.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { SavedCluster } from '../files/up-state.ts'

/** A cluster that this computer or the coordinator knows. */
export interface KnownCluster {
  readonly name: string
  /** In place of `own`, it has the cloud whose gateway runs that agent. */
  readonly clouds: readonly string[]
  /** Whether `up` deployed it from this computer, or it runs on one of the user's gateways. */
  readonly isFromUp: boolean
  /** Set if the coordinator has it. */
  readonly id?: string
  readonly isRunning?: boolean
  /** What this computer remembers of it. */
  readonly saved?: SavedCluster | undefined
}

/** What the user has named. */
export interface Selection {
  readonly name?: string | undefined
  readonly all?: boolean | undefined
  /** A cloud with a known gateway. Nothing outside it is selected. */
  readonly cloud?: string | undefined
}

/**
 * Selects the clusters that `down` deletes. One that did not come from `up` is selected only by its name. If no cluster
 * is known at all, none is selected, and the tags in the cloud decide.
 *
 * @throws {CliError} usage, not-found
 */
export function selectClusters(
  clusters: readonly KnownCluster[],
  { name, all, cloud }: Selection,
): readonly KnownCluster[] {
  if (name !== undefined && all === true) throw new CliError('usage', 'Name a cluster or add --all, but not both')
  const namesOf = (some: readonly KnownCluster[]) => some.map((one) => one.name).join(', ')
  const selected = clusters.filter((one) =>
    name === undefined
      ? one.isFromUp && (cloud === undefined || one.clouds.includes(cloud))
      : [one.name, one.id].includes(name),
  )
  if (name !== undefined && selected.length === 0 && clusters.length > 0)
    throw new CliError('not-found', `You have no cluster named "${name}"`, { hint: `You have ${namesOf(clusters)}.` })
  if (selected.length > 1 && all !== true)
    throw new CliError('usage', `You have several clusters: ${namesOf(selected)}`, {
      hint: 'Name one of them, or add --all.',
    })
  const wider = selected.find(({ clouds }) => cloud !== undefined && clouds.some((other) => other !== cloud))
  if (wider === undefined) return selected
  throw new CliError('usage', `${wider.name} runs on ${wider.clouds.join(', ')}, not only on ${cloud}`, {
    hint: `To remove all of it, leave out --cloud. To give up only ${cloud}, delete it from the definition, run "muster up", and then "muster down --cloud ${cloud}".`,
  })
}

/** The tag of the cluster that a machine belongs to. */
export function clusterTagOf({ tags }: Instance): string {
  return parseInstanceName(tags?.name ?? '')?.clusterTag ?? ''
}

/**
 * Finds the tag of a cluster whose ID is unknown. In the cloud, only the volumes carry its name, so it is the tag of the
 * machines that they are attached to.
 */
export function findClusterTags(name: string, candidates: readonly Candidate[]): readonly string[] {
  return candidates.flatMap(({ inventory: { volumes, machines } }) => {
    const attachments = volumes
      .filter((volume) => nameOfVolume(volume).startsWith(`${name}.`))
      .flatMap((volume) => volume.attachments)
    return machines.filter(({ id }) => attachments.some(({ instance }) => instance === id)).map(clusterTagOf)
  })
}

/** Checks a name that neither this computer nor a coordinator knows, so that a typo removes nothing. @throws {CliError} not-found */
export function requireClusterInTags(name: string, candidates: readonly Candidate[]): void {
  for (const { cloud, inventory } of candidates.filter((one) => hasRemovable(one.inventory))) {
    const attached = inventory.volumes.filter(({ attachments }) => attachments.length > 0)
    const volumes = (attached.length > 0 ? attached : inventory.volumes).map(nameOfVolume)
    if (volumes.some((volume) => volume.startsWith(`${name}.`))) continue
    const found = volumes.length === 0 ? '' : `, but it has ${volumes.join(', ')}`
    throw new CliError('not-found', `The gateway in ${cloud} shows no sign of a cluster named "${name}"${found}`, {
      hint: 'Nothing was changed. To see and remove what is there, run the command without a name.',
    })
  }
}

/**
 * Finds the machines that may have data on their own disks, when no agent reports on them. A machine is known to have
 * none only if its name proves that it belongs to a stateless service of a cluster that this computer has deployed.
 */
export function findUnknownMachines(
  { cloud, inventory }: Candidate,
  clusters: readonly KnownCluster[],
): readonly Instance[] {
  return inventory.machines.filter((machine) => {
    const name = machine.tags?.name ?? ''
    const generation = parseInstanceName(name)?.generation ?? 0
    const { id = '', stateless = {} } =
      clusters.map(({ saved }) => saved?.deployed).find((one) => one && clusterTag(one.id) === clusterTagOf(machine)) ??
      {}
    return !Object.entries(stateless).some(([service, slots]) =>
      Array(slots)
        .keys()
        .some((slot) => instanceName(id, { service, cloud, slot, generation }) === name),
    )
  })
}

/** A gateway that `down` might remove. */
export interface Candidate {
  readonly cloud: string
  readonly hasCoordinator: boolean
  readonly inventory: Inventory
}

/** What else exists besides the clusters that `down` deletes. */
export interface Remainder {
  /** The other clusters, with their clouds. */
  readonly clusters: readonly { readonly name: string; readonly clouds: readonly string[] }[]
  /** The clouds of the user's gateways that are not candidates. */
  readonly gateways: readonly string[]
  /** The `clusterTag` of each deleted cluster. Undefined if the user has named a gateway, and no cluster. */
  readonly deletedTags: readonly string[] | undefined
}

/** Decides which gateways stay. @returns the reasons by cloud */
export function findStayingGateways(
  candidates: readonly Candidate[],
  remainder: Remainder,
): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>()
  for (const { cloud, inventory } of candidates) {
    const users = remainder.clusters.filter(({ clouds }) => clouds.includes(cloud)).map(({ name }) => name)
    if (users.length > 0) reasons.set(cloud, `it is used by ${users.join(', ')}`)
    else if (hasOtherMachines(inventory, remainder.deletedTags))
      reasons.set(cloud, 'it has machines of another cluster')
  }
  const dependents = [...remainder.clusters.map(({ name }) => name), ...remainder.gateways, ...reasons.keys()]
  for (const { cloud, hasCoordinator } of candidates) {
    if (hasCoordinator && !reasons.has(cloud) && dependents.length > 0)
      reasons.set(cloud, `it runs the coordinator of ${dependents.join(', ')}`)
  }
  return reasons
}

/** Guests of a shared cloud have clusters that its owner cannot list, but their machines have the gateway's tag. */
function hasOtherMachines({ machines }: Inventory, deletedTags: readonly string[] | undefined): boolean {
  const tags = new Set(machines.map(clusterTagOf))
  return deletedTags === undefined ? tags.size > 1 : [...tags].some((tag) => !deletedTags.includes(tag))
}

/**
 * Whether all that is left of a cluster can be deleted without its agents. An agent begins to delete a machine only
 * after its drain, which for a head includes flushing and backing up the home.
 *
 * This applies only to the cloud whose gateway is removed along with its coordinator. If a coordinator outlasted an agent
 * that has not confirmed the end, a repeated `down` would wait for that agent forever.
 *
 * @param removed - the gateways whose machines the caller deletes by their tags
 */
export function isDrained({ state, revision, clouds }: Deployment, removed: readonly Candidate[]): boolean {
  const last = removed.find(({ hasCoordinator }) => hasCoordinator)
  // Only the agent can have own machines wipe their workers.
  if (last === undefined || last.cloud === OWN_CLOUD) return false
  const remaining = clouds.filter(({ ending }) => ending !== 'gone' && ending !== 'written-off')
  return (
    state === 'ending' &&
    remaining.every(
      (cloud) =>
        cloud.name === last.cloud &&
        cloud.revision === revision &&
        // An agent that lists none and has not confirmed the end may have machines to adopt.
        cloud.machines.length > 0 &&
        cloud.machines.every(({ phase }) => phase === 'deleting'),
    )
  )
}
