import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { findHomeVolume, volumeNameOf } from '@muster/clusters/definition/volumes.ts'
import type { ClusterOwner } from '../access/cloud-users.ts'
import { machinesHere } from '../deployments/desired-state.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type InstanceRecord, mayExist } from '../lifecycle/instance-record.ts'

/** The parts of a deployment that its volumes depend on. */
export type VolumeDeployment = ClusterOwner &
  Pick<Deployment, 'cluster' | 'name' | 'revision' | 'definition' | 'machines' | 'cloud' | 'isTerminating' | 'isPaused'>

/** A volume that a signed deployment needs in this cloud. */
export interface DesiredVolume {
  readonly name: string
  /** The account that signed the deployment. A deployment can name only that account's volumes. */
  readonly account: ClusterOwner
  readonly cluster: { readonly id: string; readonly name: string; readonly service: string }
  readonly revision: number
  /** 0 if any size will do. */
  readonly sizeGiB: number
  /** Whether it must exist already, because the definition names it with `use`. */
  readonly mustExist: boolean
  readonly isPaused: boolean
  /** The cloud's IDs of the service's flavor and image. */
  readonly flavor: string
  readonly image: string
  /** The service's machine, from the moment that it may exist. */
  readonly machine: VolumeUser | undefined
  /** For the home volume: the cluster's other machines here, which get it too if the cloud can share it. */
  readonly sharers: readonly VolumeUser[]
}

/** A machine that is entitled to a volume. */
export interface VolumeUser {
  /** Undefined until the cloud has assigned an ID. */
  readonly instance: string | undefined
  /** Whether it has joined and is running. Before that, the instance may be a duplicate, or miss a new device. */
  readonly isRunning: boolean
  /** The instance as last seen, if it has been. */
  readonly observed: Pick<Instance, 'zone'> | undefined
}

/** Whether a service has a machine in this cloud, and so needs its volumes here. */
export function isServiceHere(deployment: VolumeDeployment, service: string): boolean {
  return !deployment.isTerminating && (machinesHere(deployment, service)?.count ?? 0) > 0
}

/**
 * The volumes that a deployment needs in this cloud, in the order of its definition.
 *
 * @param records - the cluster's instance records
 */
export function desiredVolumesOf(
  deployment: VolumeDeployment,
  records: readonly InstanceRecord[],
  observedInstance: (id: string) => Pick<Instance, 'zone'> | undefined,
): readonly DesiredVolume[] {
  const { owner, login, groups, definition, revision, isPaused } = deployment
  const home = findHomeVolume(definition)?.volume
  const existing = records.filter(mayExist)
  const toUser = ({ instance, phase, stoppedSince, power }: InstanceRecord): VolumeUser => ({
    instance,
    // Nova disconnects a volume as it shelves the server, and connects it again by itself.
    isRunning: phase === 'joined' && stoppedSince === undefined && power === undefined,
    observed: instance === undefined ? undefined : observedInstance(instance),
  })
  return definition.services.flatMap(({ name: service, kind, volumes = [] }) => {
    const machines = machinesHere(deployment, service)
    if (machines === undefined || kind === 'scalable' || !isServiceHere(deployment, service)) return []
    const [machine] = existing
      .filter(({ slot }) => slot.service === service && slot.slot === 0)
      .toSorted((left, right) => right.slot.generation - left.slot.generation)
    return volumes.map((spec) => ({
      name: volumeNameOf(deployment.name, spec),
      account: { owner, login, groups },
      cluster: { id: deployment.cluster, name: deployment.name, service },
      revision,
      sizeGiB: spec.sizeGiB ?? 0,
      mustExist: spec.use !== undefined || spec.sizeGiB === undefined,
      isPaused,
      flavor: machines.flavor,
      image: machines.image,
      machine: machine && toUser(machine),
      sharers: spec === home ? existing.filter(({ slot }) => slot.service !== service).map(toUser) : [],
    }))
  })
}
