import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { signCluster } from '@muster/clusters/deploy/sign-cluster.ts'
import { planNetwork } from '@muster/clusters/planning/plan-network.ts'
import { renderAdmission } from '@muster/contexts/join/join-section.ts'
import { keyringFingerprint } from '@muster/protocol/orders/keyring.ts'
import { chainHeadOf, type SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { openTestClient } from '../owner.ts'
import { until } from '../until.ts'
import { planRigAgents, type RigAgent, startRigAgents } from './rig-agents.ts'
import { type RigCoordinator, startRigCoordinator } from './rig-coordinator.ts'
import type { RigHost } from './rig-host.ts'
import { createRigMachine, type MachineExtras, type RigMachine, type RigSlot } from './rig-machine.ts'

/** A cluster of real programs: a coordinator, a cloud agent's mesh node for each cloud, and VM agents. */
export interface MeshRig {
  readonly cluster: string
  readonly coordinator: RigCoordinator
  readonly machines: readonly RigMachine[]
  /** Starts a machine with a join token from its cloud's agent. @param slot - taken over if it is occupied */
  addMachine(host: RigHost, service: string, slot?: number, extras?: MachineExtras): Promise<RigMachine>
  /** Revokes a member, as its cloud's agent does. */
  revoke(machine: RigMachine, peer: string): Promise<void>
  /** Resolves when the machine is a member. */
  joined(machine: RigMachine): Promise<void>
  /** Stops all programs and removes their files. */
  remove(): Promise<void>
}

/** Options for creating a rig. */
export interface MeshRigParts {
  /** For the coordinator and the cloud agents. */
  readonly host: RigHost
  readonly definition: ClusterDefinition
  /** Program and first arguments of the agents. @default the launcher of this checkout */
  readonly agent?: readonly string[]
}

/**
 * The timeout is generous because other tests share the CPUs. Each poll queries an agent and many polls run at once, so
 * a shorter interval would saturate the CPUs and delay the result.
 */
export const PATIENCE = { timeoutMs: 400_000, everyMs: 250 } as const

/** Starts the coordinator and makes the cluster. Close the hosts after the rig. */
export async function createMeshRig(parts: MeshRigParts): Promise<MeshRig> {
  // Short: the control sockets below it have names of at most 107 bytes.
  const folder = mkdtempSync(join(tmpdir(), 'muster-rig-'))
  mkdirSync(join(folder, 'coordinator'))
  const coordinator = await startRigCoordinator(parts.host, join(folder, 'coordinator'))
  const clouds = parts.definition.clouds.map(({ name }) => name)
  const planned = planRigAgents(parts.host, clouds)
  const signed = await signDefinition(coordinator, parts.definition, planned)
  const { cluster } = signed
  const agents = startRigAgents(parts.host)
  const joining = { cluster, signedDefinition: signed.token, coordinator: coordinator.meshAddress, folder }
  for (const agent of planned) await agents.send({ type: 'start', ...agent, ...joining })
  const machines: RigMachine[] = []
  const seats: RigSlot[] = []
  return {
    cluster,
    coordinator,
    machines,
    async addMachine(host, service, slot, extras) {
      const issuer = planned.find(({ cloud }) => cloud === host.cloud)
      if (issuer === undefined) throw new Error(`the definition has no cloud ${host.cloud}`)
      const seat = nextSeat(seats, service, host.cloud, slot)
      seats.push(seat)
      const section = renderAdmission({
        cluster,
        owner: keyringFingerprint(chainHeadOf(signed)),
        issuer: issuer.peer,
        addresses: [issuer.address, `${coordinator.meshAddress}/p2p/${signed.coordinator}`],
        token: new Secret(await agents.send({ type: 'token', cloud: host.cloud, slot: seat })),
      }).reveal()
      const agent = parts.agent === undefined ? {} : { agent: parts.agent }
      const machine = createRigMachine({ host, slot: seat, folder, cluster, section, ...agent, ...extras })
      machines.push(machine)
      return machine
    },
    async revoke({ slot }, peer) {
      await agents.send({ type: 'expel', cloud: slot.cloud, peer })
    },
    async joined(machine) {
      const poll = async () => {
        const reported = await machine.members()
        return reported?.standing.phase === 'member' ? true : undefined
      }
      await until(`${machine.name} to be a member`, poll, PATIENCE)
    },
    async remove() {
      await Promise.all(machines.map((machine) => machine.kill()))
      await agents.stop()
      await coordinator.close()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

/** Creates the cluster and signs its definition. Without a deployment, nothing is launched. */
async function signDefinition(
  { person: { api } }: RigCoordinator,
  { clouds, ...rest }: ClusterDefinition,
  planned: readonly RigAgent[],
): Promise<SignedDefinition> {
  const agentsOf = (name: string) =>
    planned.filter(({ cloud }) => cloud === name).map(({ peer, address }) => ({ peer, addresses: [address] }))
  const client = await openTestClient(api)
  const input = { name: 'rig', ...rest, clouds: clouds.map((cloud) => ({ ...cloud, agents: agentsOf(cloud.name) })) }
  const saved = (await api.clusters.create(input)).value
  const { version, definition } = saved
  // A test gets an overlay only on request.
  const { network = null } =
    definition.network === undefined ? {} : planNetwork(definition, { clouds: [], deployed: undefined })
  const change = { definition: { version, definition }, network }
  return await signCluster(client, await readCluster(client, saved, {}), change, { now: Date.now() })
}

/** Returns the next unused slot, or the next generation of the requested one. */
function nextSeat(seats: readonly RigSlot[], service: string, cloud: string, requested: number | undefined): RigSlot {
  const used = seats.filter((seat) => seat.service === service && seat.cloud === cloud).map(({ slot }) => slot)
  const slot = requested ?? Math.max(-1, ...used) + 1
  return { service, cloud, slot, generation: used.filter((other) => other === slot).length }
}

/** Returns the key by which tests compare a machine's slot. */
export function slotKey({ service, cloud, slot, generation }: RigSlot): string {
  return `${service}/${cloud}/${slot}/${generation}`
}

/** Returns the slots and statuses of all other members, as a machine sees them. */
export async function viewOf(machine: RigMachine): Promise<ReadonlyMap<string, string>> {
  const reported = await machine.members()
  const others = (reported?.members ?? []).filter(({ isSelf }) => !isSelf)
  return new Map(others.map((member) => [slotKey(member), member.status]))
}

/** Addresses of a service, best first, as a machine resolves it. */
export async function resolvedBy(machine: RigMachine, service: string): Promise<readonly string[]> {
  const reported = await machine.services()
  return reported?.services.find((one) => one.service === service)?.endpoints.map(({ address }) => address) ?? []
}
