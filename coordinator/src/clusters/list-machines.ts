import { type MachineState, stateOfMachine } from '@muster/clusters/status/deployment-progress.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterMachine } from '@muster/protocol/wire/cluster-machines.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/deployments.ts'

/** What is known of the machines of one cluster. */
export interface MachineSources {
  readonly definition: ClusterDefinition
  /** Undefined when the cluster was never deployed. */
  readonly deployment: Pick<Deployment, 'state' | 'changedAt' | 'clouds'> | undefined
  /** Empty while the coordinator takes no part in the mesh. */
  readonly members: readonly Member[]
}

type Member = Pick<MemberView, 'peer' | 'role' | 'slot' | 'status' | 'address'>

/** Machines that clouds have started, and those that joined by themselves; each once. */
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
  return [...started, ...joined].toSorted(byPlace)
}

/** What an agent told last holds as long as it, or the machine itself, is heard. */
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

/** Whether the agent of its cloud tells of it, or has had it deleted. */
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

function byPlace(a: ClusterMachine, b: ClusterMachine): number {
  return (
    compareStrings(a.service, b.service) ||
    a.slot - b.slot ||
    compareStrings(a.cloud, b.cloud) ||
    a.generation - b.generation
  )
}
