import { digestText } from '@muster/contexts/context/digest.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterCloud, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedAgent } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { resolveCloud } from '../definition/definition-clouds.ts'

/*
 * A cloud's agent receives the cluster's secrets and decides what its machines run. The coordinator supplies the agent's
 * keys, so a client compares them with those in the last signed deployment, and with those that it has used before.
 */

type Pins = Readonly<Record<string, string>>

const NO_AGENT = 'none'
/** The former agent, for a client that cannot remember one. */
export const NOT_PINNED = 'unknown'

/** A cloud whose agent is not the one that was used before. */
export interface AgentChange {
  /** Name of the cloud in the definition. */
  readonly cloud: string
  /** Fingerprints of the agents' keys; see `agentFingerprint`. */
  readonly before: string
  readonly after: string
}

/** What the last signed deployment says about its agents. */
export interface SignedAgents {
  readonly definition: ClusterDefinition
  readonly agents: readonly DeployedAgent[]
}

/**
 * Identifies both keys of an agent, such as `3fa9-07c1-b2e4-9d58-61aa-c0de`. `muster-cloud-agent doctor` prints the same
 * value on the agent's host.
 */
export function agentFingerprint({ peer, sealing }: Pick<DeployedAgent, 'peer' | 'sealing'>): string {
  return digestText(`${peer} ${sealing}`)
    .slice(0, 24)
    .replace(/(.{4})(?!$)/g, '$1-')
}

/** The fingerprint of the agent that the coordinator lists for a cloud; undefined if it has none. */
export function agentKeyOf({ peer, sealing }: Pick<Cloud, 'peer' | 'sealing'>): string | undefined {
  return peer === undefined || sealing === undefined ? undefined : agentFingerprint({ peer, sealing })
}

/** The agents of a definition's clouds. A cloud that is no longer listed keeps the agent that was signed for it. */
export function deployedAgents(
  { clouds }: ClusterDefinition,
  availableClouds: readonly Cloud[],
  signed: SignedAgents | undefined,
): readonly DeployedAgent[] {
  return clouds.flatMap((cloud) => {
    const { id, peer, sealing } = resolveCloud(cloud, availableClouds) ?? {}
    if (id !== undefined && peer !== undefined && sealing !== undefined) {
      return [{ cloud: cloud.name, cloudId: id, peer, sealing }]
    }
    return signed?.agents.filter((agent) => agent.cloud === cloud.name && peersOf(cloud).includes(agent.peer)) ?? []
  })
}

/**
 * Finds the clouds whose agents differ from the signed or pinned ones. A cloud that was never used is not a change.
 *
 * @param pins - undefined for a client without memory. Every run would be its first contact, so it trusts no agent on
 * first use.
 */
export function findAgentChanges(
  next: SignedAgents,
  signed: SignedAgents | undefined,
  pins: Pins | undefined,
): AgentChange[] {
  return next.definition.clouds.flatMap((cloud) => {
    const after = fingerprintOf(cloud, next)
    const former = signed?.definition.clouds.find((other) => referenceOf(other) === referenceOf(cloud))
    // The signed deployment comes first: another of the owner's clients may have accepted a new agent.
    const known =
      (signed && former && fingerprintOf(former, signed)) ?? (pins === undefined ? NOT_PINNED : pins[pinOf(cloud)])
    // An agent also needs consent if it appears in a cloud that had none, or belongs to none of the account's clouds.
    const isUnexpected = former !== undefined || !next.agents.some((agent) => agent.cloud === cloud.name)
    const before = known ?? (signed !== undefined && isUnexpected ? NO_AGENT : undefined)
    return after === undefined || before === undefined || before === after ? [] : [{ cloud: cloud.name, before, after }]
  })
}

/** The pins to store once a deployment to these agents has been signed. */
export function agentPins({ definition, agents }: SignedAgents): Pins {
  const pins = definition.clouds.flatMap((cloud) => {
    const agent = agents.find((candidate) => candidate.cloud === cloud.name)
    return agent === undefined ? [] : [[pinOf(cloud), agentFingerprint(agent)] as const]
  })
  return Object.fromEntries(pins)
}

/** The pin for an agent whose keys were read from the agent itself, instead of from the coordinator. */
export function verifiedAgentPin(cloud: string, keys: Pick<DeployedAgent, 'peer' | 'sealing'>): Pins {
  return { [pinOf({ name: cloud })]: agentFingerprint(keys) }
}

/** Whether the user has accepted an agent. Without a pin to compare with, only its fingerprint counts. */
export function isAgentAccepted({ cloud, before, after }: AgentChange, accepted: readonly string[]): boolean {
  return accepted.includes(after) || (before !== NOT_PINNED && accepted.includes(cloud))
}

/** Explains a changed agent, for the plan. */
export function formatAgentChange({ cloud, before, after }: AgentChange): string {
  if (before === NOT_PINNED) {
    return `A client key cannot tell whether the agent of ${cloud} is yours, because this cluster has not used it before. The coordinator gives its key as ${after}.`
  }
  const change =
    before === NO_AGENT
      ? `now has a cloud agent, with the key ${after}`
      : `has a different cloud agent: its key was ${before} and is now ${after}`
  return `${cloud} ${change}. This agent will receive the cluster's secrets and control its machines there.`
}

/** Covers every agent that the definition lists for the cloud, including those that were written into it by hand. */
function fingerprintOf(cloud: ClusterCloud, { agents }: SignedAgents): string | undefined {
  const sealing = agents.find((agent) => agent.cloud === cloud.name)?.sealing ?? ''
  const peers = peersOf(cloud)
  return peers.length === 0 ? undefined : agentFingerprint({ peer: peers.join(' '), sealing })
}

function peersOf({ agents = [] }: ClusterCloud): readonly string[] {
  return agents.map(({ peer }) => peer)
}

function referenceOf({ name, cloud = name }: Pick<ClusterCloud, 'name' | 'cloud'>): string {
  return cloud
}

function pinOf(cloud: Pick<ClusterCloud, 'name' | 'cloud'>): string {
  return `agent of ${referenceOf(cloud)}`
}
