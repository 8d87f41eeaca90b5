import type { Answer, MemberView } from '@muster/mesh/mesh.ts'
import type { ProvidedPort } from '@muster/protocol/wire/clusters.ts'
import type { Deployment } from '../deployments/open-deployment.ts'

/** What is known of a cluster's members. */
export interface MemberFacts {
  readonly members: readonly MemberView[]
  /** Instances of a service in the directory. */
  resolve(service: string): readonly Pick<Answer, 'cloud' | 'health' | 'status'>[]
  /** Whether a member of this cloud has not applied its context, or not with success. */
  isUnfinished(peer: string): boolean
}

/**
 * Whether a fixed service works, so that those that need it may start: as many members as wanted state that their probes
 * pass. Without probes they have to be there, with their context applied. What has places in each cloud must work in this
 * one.
 */
export function isServiceReady(deployment: Deployment, name: string, facts: MemberFacts): boolean {
  const service = deployment.definition.services.find((one) => one.name === name)
  if (service === undefined) return false
  const isHere = ({ cloud }: { readonly cloud: string }) => service.kind !== 'per-cloud' || cloud === deployment.cloud
  const isOurs = (one: { readonly service: string; readonly cloud: string }) => one.service === name && isHere(one)
  const total = deployment.machines.filter(isOurs).reduce((sum, { count }) => sum + count, 0)
  // Work on a drained machine must not keep the others from starting.
  const wanted = total - deployment.drained.filter(isOurs).length
  const isDone = ({ peer }: MemberView) => service.context === undefined || !facts.isUnfinished(peer)
  const working = (service.provides ?? []).some(hasProbe)
    ? facts.resolve(name).filter((one) => isHere(one) && one.health === 'passing' && isThere(one))
    : facts.members.filter((one) => one.slot.service === name && isHere(one.slot) && isThere(one) && isDone(one))
  return working.length >= Math.max(1, wanted)
}

function hasProbe({ probe }: ProvidedPort): boolean {
  return probe !== undefined
}

function isThere({ status }: Pick<Answer, 'status'>): boolean {
  return status === 'alive' || status === 'suspect'
}
