import { type MachineState, stateOfMachine } from '@muster/clusters/status/deployment-progress.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-machines.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'

/** The sources of a cluster's machine list. */
export interface MachineSources {
  readonly definition: ClusterDefinition
  /** Undefined when the cluster was never deployed. */
  readonly deployment: Pick<Deployment, 'state' | 'changedAt' | 'clouds'> | undefined
  /** Empty while the coordinator is not connected to the mesh. */
  readonly members: readonly Member[]
}

type Member = Pick<MemberView, 'peer' | 'role' | 'slot' | 'status' | 'address'>

/** Lists the machines launched by clouds and those that joined manually, without duplicates. */
export function listMachines({ definition, deployment, members }: MachineSources): ClusterMachine[] {
  const byPeer = new Map(members.map((member) => [member.peer, member]))
  const clouds = deployment?.clouds ?? []
  const services = deployment?.state === 'running' ? definition.services : []
  const started = clouds.flatMap((cloud) =>
    cloud.machines.map((machine): ClusterMachine => {
      const service = services.find(({ name }) => name === machine.service)
      const state = stateOfMachine(machine, service, { changedAt: deployment?.changedAt ?? machine.since })
      const member = machine.peer === undefined ? undefined : byPeer.get(machine.peer)
      return present({ ...machine, cloud: cloud.name }, stateNow(state, member, cloud), addressOf(machine, member))
    }),
  )
  const joined = members
    .filter((member) => isMachine(member) && !isReported(member, clouds))
    .map(({ slot, status, address }) => present(slot, status === 'gone' ? 'silent' : 'joined', address))
  return [...started, ...joined].toSorted(bySlot)
}

/** The last reported state is valid as long as the agent or the machine itself is reachable. */
function stateNow(
  state: MachineState,
  member: Member | undefined,
  { isOnline }: DeployedCloud,
): ClusterMachine['state'] {
  if (member?.status === 'alive' || member?.status === 'suspect') return state
  const isLost = member?.status === 'gone' && state !== 'leaving'
  return isLost || !isOnline ? 'silent' : state
}

function isMachine({ role, status }: Member): boolean {
  return role !== 'coordinator' && role !== 'cloud-agent' && status !== 'left'
}

/** Whether the cloud's agent reports this member, or has deleted it. */
function isReported({ peer, slot, status }: Member, clouds: readonly DeployedCloud[]): boolean {
  const cloud = clouds.find(({ name }) => name === slot.cloud)
  return cloud !== undefined && (status === 'gone' || cloud.machines.some((machine) => machine.peer === peer))
}

function addressOf({ addresses }: MachineReport, member: Member | undefined): string | undefined {
  return addresses[0] ?? member?.address
}

function present(
  { service, cloud, slot, generation }: Pick<ClusterMachine, 'service' | 'cloud' | 'slot' | 'generation'>,
  state: ClusterMachine['state'],
  address: string | undefined,
): ClusterMachine {
  return { service, cloud, slot, generation, state, ...(address === undefined ? {} : { address }) }
}

function bySlot(a: ClusterMachine, b: ClusterMachine): number {
  return (
    compareStrings(a.service, b.service) ||
    a.slot - b.slot ||
    compareStrings(a.cloud, b.cloud) ||
    a.generation - b.generation
  )
}
