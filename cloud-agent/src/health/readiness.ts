import type { Endpoint, MemberView, MeshNode } from '@muster/mesh/mesh.ts'
import type { ProvidedPort } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Assignments } from '../assignments/assignments.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { type AgentState, recordsOf } from '../lifecycle/agent-state.ts'

/** Inputs of `isServiceReady`. */
export interface MemberFacts {
  readonly members: readonly MemberView[]
  /** Looks up the instances of a service in the mesh directory. */
  resolve(service: string): readonly Pick<Endpoint, 'cloud' | 'health' | 'status'>[]
  /** Whether a member in this cloud has yet to apply its context successfully. */
  isUnfinished(peer: string): boolean
}

/**
 * Whether a fixed service is ready, so that its dependents may start. The desired number of members must pass their
 * probes or, if the service has none, be alive with their context applied. A per-cloud service must be ready in this
 * cloud.
 */
export function isServiceReady(deployment: Deployment, name: string, facts: MemberFacts): boolean {
  const service = deployment.definition.services.find((item) => item.name === name)
  if (service === undefined) return false
  const isHere = ({ cloud }: { readonly cloud: string }) => service.kind !== 'per-cloud' || cloud === deployment.cloud
  const isOurs = (item: { readonly service: string; readonly cloud: string }) => item.service === name && isHere(item)
  const total = deployment.machines.filter(isOurs).reduce((sum, { count }) => sum + count, 0)
  // Machines drained for maintenance must not block dependents.
  const desired = total - deployment.drained.filter(isOurs).length
  const isDone = ({ peer }: MemberView) => service.context === undefined || !facts.isUnfinished(peer)
  const working = (service.provides ?? []).some(hasProbe)
    ? facts.resolve(name).filter((item) => isHere(item) && item.health === 'passing' && isAlive(item))
    : facts.members.filter((item) => item.slot.service === name && isHere(item.slot) && isAlive(item) && isDone(item))
  return working.length >= Math.max(1, desired)
}

function hasProbe({ probe }: ProvidedPort): boolean {
  return probe !== undefined
}

function isAlive({ status }: Pick<Endpoint, 'status'>): boolean {
  return status === 'alive' || status === 'suspect'
}

/** Readiness of a cluster's services, as seen from this cloud. */
export interface ClusterReadiness {
  isReady(service: string): boolean
  /** Whether every fixed service with machines in this cloud is ready. */
  areFixedReady(): boolean
}

/**
 * Evaluates readiness from the mesh and from the statuses that machines report.
 *
 * @param node - the cluster's mesh node, or undefined if it is not running
 */
export function clusterReadiness(
  deployment: Deployment,
  node: MeshNode | undefined,
  { state, assignments }: { readonly state: AgentState; readonly assignments: Pick<Assignments, 'statusOf'> },
): ClusterReadiness {
  // Built lazily, because only services with a context need it.
  let statuses: ReadonlyMap<string | undefined, ReturnType<Assignments['statusOf']>> | undefined
  const statusByPeer = () => {
    statuses ??= new Map(
      recordsOf(state, deployment.cluster).map(({ name, peer }) => [peer, assignments.statusOf(name)]),
    )
    return statuses
  }
  const facts = {
    members: node?.mesh.members() ?? [],
    resolve: (service: string) => node?.mesh.resolve(service) ?? [],
    isUnfinished: (peer: string) =>
      statusByPeer().has(peer) && statusByPeer().get(peer)?.context?.state !== 'configured',
  }
  const isReady = (service: string) => isServiceReady(deployment, service, facts)
  const { cloud, definition, machines } = deployment
  const isHere = (service: string) => machines.some((item) => item.service === service && item.cloud === cloud)
  const fixed = definition.services.filter(({ name, kind }) => kind !== 'scalable' && isHere(name))
  return { isReady, areFixedReady: () => fixed.every(({ name }) => isReady(name)) }
}
