import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { type Stretchable, stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type {
  ClusterHost,
  ClusterMachine,
  ClusterStatus,
  ServiceCounts,
} from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import {
  type DeployedCloud,
  type Deployment,
  MAX_REPORTED_MACHINES,
  type MachineReport,
} from '@muster/protocol/wire/clusters/deployments.ts'
import { type LentCapacity, OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import type {
  CloudCondition,
  Condition,
  NextStep,
  State,
  Status,
  StatusSummary,
} from '@muster/protocol/wire/clusters/status.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { machinesInPhase } from '../definition/cloud-phase.ts'
import { findOwnService } from '../definition/own-machines.ts'
import { findQueueService } from '../definition/scalable-services.ts'
import { isStateful } from '../definition/stateful.ts'
import { volumeNameOf } from '../definition/volumes.ts'
import { formatEnd, hasOnlyKeptMachines } from '../operations/data-loss.ts'
import { findHost, formatAway } from '../operations/find-host.ts'
import { isSingletonService } from '../planning/singletons.ts'
import { isOutOfService, isProblem, type Problem, rankProblems } from './cause.ts'
import { explainHost, listHosts } from './host-status.ts'
import { withCurrentWork } from './machine-details.ts'
import { type Assessment, assess, assessMachine, PATIENCE_MS } from './machine-status.ts'
import { type NextSteps, nextStepsFor } from './next-steps.ts'
import { countStates, sumCounts } from './state-counts.ts'
import { credentialStep, findWarnings, mayPass } from './warnings.ts'

/** Everything that is known about a cluster. */
export interface StatusInput extends Stretchable {
  /** The cluster's name, as commands accept it. */
  readonly name: string
  /** The definition that is deployed, which may be older than the latest one. */
  readonly definition: Pick<ClusterDefinition, 'services' | 'clouds' | 'endsAt'>
  /** When the cluster was created. */
  readonly createdAt: string
  /** Undefined if the cluster was never deployed. */
  readonly deployment: DeploymentFacts | undefined
  /** Whether it was never deployed, and Muster 0.4.0 has joined machines to it by hand. */
  readonly wasJoinedByHand?: boolean
  /** Epoch milliseconds. */
  readonly now: number
}

type DeploymentFacts = Pick<
  Deployment,
  'revision' | 'state' | 'changedAt' | 'machines' | 'clouds' | 'isPaused' | 'deleteDataAtEnd'
>

type Time = Pick<StatusInput, 'now' | 'timeoutFactor'>

interface AssessedMachine
  extends ClusterMachine,
    Pick<Assessment, 'outlook' | 'isPoweringOff'>,
    Pick<MachineReport, 'isEarly'> {
  /** Set if its problem follows from that of another machine, which has the finding. */
  readonly isConsequence?: boolean
}

/** One thing that affects the cluster. Its state is what it makes of the cluster. */
interface Finding extends Problem {
  /** `wait`: it may still resolve by itself. `give-up`: it needs the owner, whatever else is in progress. */
  readonly advice: 'wait' | 'give-up' | 'none'
}

interface Facts extends StatusInput {
  readonly steps: NextSteps
  readonly machines: readonly AssessedMachine[]
  readonly services: readonly ServiceCounts[]
  readonly hosts: readonly ClusterHost[]
}

/** How long an online agent may take to pick up a revision before that is a problem. */
const PICKUP_TIMEOUT_MS = 2 * MINUTE_MS
const MAX_OTHER_PROBLEMS = 10
const MAX_NAMED_MACHINES = 3

/**
 * Computes the status of a cluster and of each of its machines. The API, the pages, the CLI and the cloud agent all
 * show this result and derive none of their own. The rules are documented in docs/reference/status.md.
 */
export function clusterStatus(input: StatusInput): ClusterStatus {
  const { name } = input
  const steps = nextStepsFor({ name, clouds: input.deployment?.clouds ?? [] })
  const machines = assessMachines(input, steps)
  const services = countServices(input, machines)
  const hosts = input.deployment?.state === 'running' ? listHosts(input.definition, input.deployment.clouds) : []
  const facts = { ...input, steps, machines, services, hosts }
  const findings = [
    ...cloudFindings(facts),
    ...volumeFindings(facts),
    ...machineFindings(facts),
    ...hostFindings(facts),
    ...missingFindings(facts),
  ]
  const ranked = rankProblems(findings)
  const problems = ranked.filter(isProblem)
  const headline = headlineOf(facts, ranked)
  const [awake] = (input.deployment?.clouds ?? [])
    .filter(({ isOnline }) => isOnline)
    .flatMap((cloud) => cloud.machines.flatMap((machine) => machine.awake ?? []))
  const advice = new Set(findings.map((finding) => finding.advice))
  const otherProblems = [...problems.filter(({ reason }) => reason !== headline.reason), ...idleOfflineClouds(facts)]
  return {
    ...toStatus(headline),
    counts: countStates(machines),
    isSettled:
      input.deployment?.state === 'ending'
        ? headline.state === 'stopped' && !advice.has('wait')
        : advice.has('give-up') || !advice.has('wait'),
    otherProblems: otherProblems.slice(0, MAX_OTHER_PROBLEMS).map(toStatus),
    warnings: input.deployment?.state === 'running' ? findWarnings(input.deployment.clouds, endOf(input), facts) : [],
    ...withoutUndefined({ end: endOf(input), awake }),
    ...(hosts.length > 0 && { hosts }),
    services,
    machines: withCurrentWork(
      machines.map(
        ({ outlook: _outlook, isPoweringOff: _off, isEarly: _early, isConsequence: _follows, ...machine }) => machine,
      ),
      input.definition.services,
      input.deployment?.state === 'ended' ? [] : (input.deployment?.clouds ?? []),
    ),
  }
}

/** Reduces a cluster's status to what lists show. */
export function summarizeStatus(status: ClusterStatus): StatusSummary {
  return { ...toStatus(status), counts: status.counts }
}

function toStatus({ state, reason, since, nextSteps, cause }: Status): Status {
  return { state, reason, since, nextSteps, ...withoutUndefined({ cause }) }
}

function endOf({ definition, deployment }: StatusInput): ClusterStatus['end'] {
  if (definition.endsAt === undefined || deployment?.state !== 'running') return undefined
  const deletesData = deployment.deleteDataAtEnd === true && definition.services.some(isStateful)
  return { at: definition.endsAt, deletesData, outcome: formatEnd(definition, deletesData) }
}

function assessMachines(input: StatusInput, steps: NextSteps): readonly AssessedMachine[] {
  const { definition, deployment, now, timeoutFactor } = input
  const services = new Map(definition.services.map((service) => [service.name, service]))
  const batchSystem = findQueueService(definition.services)?.demand?.source
  const launched =
    deployment?.clouds.flatMap((cloud) =>
      cloud.machines.map((machine): AssessedMachine => {
        const { name, service, slot, generation, addresses, peer, isEarly } = machine
        const defined = deployment.state === 'running' ? services.get(service) : undefined
        const host = findHost(cloud, machine)
        const details =
          host?.capacity === undefined ? machine.details : { ...machine.details, size: sizeOf(host.capacity) }
        return {
          ...{ name, service, cloud: cloud.name, slot, generation, addresses },
          ...withoutUndefined({ peer, isEarly, version: machine.upkeep?.version, details, host: host?.name }),
          ...assessMachine(machine, { service: defined, batchSystem, cloud, deployment, steps, now, timeoutFactor }),
        }
      }),
    ) ?? []
  return withRootCauses(launched, input).toSorted(
    (left, right) =>
      compareStrings(left.service, right.service) ||
      left.slot - right.slot ||
      compareStrings(left.cloud, right.cloud) ||
      left.generation - right.generation,
  )
}

function sizeOf({ architecture: _architecture, ...size }: LentCapacity) {
  return size
}

/**
 * A machine that cannot reach a service that is down, or only just back, gets no advice about itself. If the service is
 * down for a known cause, the machine has that cause too.
 */
function withRootCauses(
  machines: readonly AssessedMachine[],
  { definition, deployment, now }: StatusInput,
): readonly AssessedMachine[] {
  const symptoms = new Set(
    deployment?.clouds
      .flatMap((cloud) => cloud.machines)
      .flatMap(({ conditions = [] }) => conditions)
      .flatMap(({ type, message }) => (SYMPTOMS.includes(type) ? message : [])),
  )
  const byService = Map.groupBy(machines, ({ service }) => service)
  const isDown = (service: string) =>
    !byService.get(service)?.some(({ state }) => state === 'ready' || state === 'degraded')
  return machines.map((machine) => {
    if (machine.state !== 'degraded' || !symptoms.has(machine.reason)) return machine
    const { dependsOn = [] } = definition.services.find(({ name }) => name === machine.service) ?? {}
    const down = dependsOn.find(isDown)
    const root = byService.get(down ?? '')?.find(({ cause }) => cause !== undefined)
    if (root !== undefined) {
      const reason = `waiting for ${root.name}`
      return { ...machine, ...toStatus(root), state: 'starting', outlook: 'progress', reason }
    }
    const needed = dependsOn.flatMap((name) => byService.get(name) ?? [])
    const broken = needed.find(isOutOfService)
    if (broken?.cause !== undefined) {
      const nextSteps = [{ text: `Repair ${broken.name} first, because this machine depends on it.` }]
      return { ...machine, cause: broken.cause, nextSteps, isConsequence: true }
    }
    const changed = needed.find((one) => mayPass(one, now) && Date.parse(one.since) > Date.parse(machine.since))
    if (down === undefined && changed?.state !== 'ready') return machine
    const text =
      down === undefined
        ? `Wait for it to reconnect: ${changed?.service} has only just become ready.`
        : `Wait for ${down}, which is not ready. This machine recovers once it is back.`
    // Its time to recover starts again with each step of that service.
    return { ...machine, since: (changed ?? machine).since, nextSteps: [{ text }] }
  })
}

/** The conditions that a machine gets when a service that it depends on is down. */
const SYMPTOMS: readonly Condition['type'][] = [
  'dependency-unreachable',
  'queue-unusable',
  'queue-pending',
  'network-unavailable',
  'network-slow',
  'storage-unavailable',
]

function countServices({ definition, deployment }: StatusInput, machines: readonly AssessedMachine[]): ServiceCounts[] {
  const byPlacement = Map.groupBy(machines, ({ service, cloud }) => `${service} ${cloud}`)
  const planned = Map.groupBy(deployment?.machines ?? [], ({ service, cloud }) => `${service} ${cloud}`)
  const clouds = new Map(deployment?.clouds.map((cloud) => [cloud.name, cloud]))
  const desiredOf = (service: string, name: string) => {
    if (deployment?.state !== 'running') return 0
    const { phase, needed = [], hosts = [] } = clouds.get(name) ?? {}
    if (name === OWN_CLOUD && service === findOwnService(definition.services)?.name) {
      const hasWorker = (host: string) => machines.some((one) => one.host === host && one.state !== 'stopped')
      return hosts.filter((host) => host.state === 'online' || hasWorker(host.name)).length
    }
    const entries = planned.get(`${service} ${name}`) ?? []
    const [entry] = phase === undefined ? entries : machinesInPhase(entries, definition.services, name, phase)
    return (needed.find((item) => item.service === service) ?? entry)?.count ?? 0
  }
  const serviceNames = new Set([...definition.services.map(({ name }) => name), ...machines.map((one) => one.service)])
  const cloudNames = new Set([...clouds.keys(), ...machines.map(({ cloud }) => cloud)])
  return [...serviceNames].flatMap((service) =>
    [...cloudNames].flatMap((cloud) => {
      const here = byPlacement.get(`${service} ${cloud}`) ?? []
      const desired = desiredOf(service, cloud)
      return desired + here.length === 0 ? [] : [{ service, cloud, desired, counts: countStates(here) }]
    }),
  )
}

/** Picks what the cluster's own status says. */
function headlineOf(facts: Facts, findings: readonly Finding[]): Status {
  const { deployment, machines, createdAt, steps } = facts
  const [worst] = findings
  if (deployment?.state === 'ending') return endingStatus(deployment, machines, worst)
  if (facts.wasJoinedByHand === true) return joinedByHandStatus(facts)
  if (deployment?.state !== 'running') return stoppedStatus(deployment, createdAt)
  if (worst !== undefined && worst.state !== 'ready') return worst
  const ready = machines.filter(({ state }) => state === 'ready').length
  const others = Object.entries(countStates(machines.filter(({ state }) => state !== 'ready')))
  const away = Map.groupBy(facts.hosts.filter(formatAway), ({ state }) => state)
  const isPaused = deployment.isPaused === true
  const reason = [
    machines.length === 0 ? 'no machines are needed now' : `${formatCount(ready, 'machine')} ready`,
    ...others.map(([state, count]) => `${count} ${state}`),
    ...Array.from(away, ([state, group]) => `${formatCount(group.length, 'own machine')} ${state}`),
    ...(isPaused ? ['but the cluster is paused and launches no machines'] : []),
  ].join(', ')
  const since = latest([deployment?.changedAt ?? createdAt, ...machines.map((machine) => machine.since)])
  return assess('ready', 'fine', reason, since, ...(isPaused ? [steps.unpause()] : []))
}

function endingStatus(
  deployment: DeploymentFacts,
  machines: readonly AssessedMachine[],
  worst: Finding | undefined,
): Status {
  const [kept] = machines
  if (kept !== undefined && hasOnlyKeptMachines(deployment)) {
    // A finding with the same reason as the headline is not listed again.
    if (worst?.state === 'stopped') return worst
    return assess('stopped', 'fine', `${kept.name}: ${kept.reason}`, kept.since, ...kept.nextSteps)
  }
  if (worst !== undefined && worst.state !== 'ready' && worst.state !== 'starting') {
    return worst.state === 'degraded' ? { ...worst, state: 'deleting' } : worst
  }
  const left = machines.length
  const reason = left === 0 ? 'waiting for the clouds to confirm' : `${formatCount(left, 'machine')} left`
  return assess('deleting', 'progress', reason, deployment.changedAt)
}

function joinedByHandStatus({ name, createdAt }: Facts): Status {
  const reason = 'its machines were joined by hand, which Muster no longer supports; its definition is kept'
  const deploy = {
    text: 'Deploy it to a cloud, or to a server of your own.',
    command: 'muster up FILE --cloud ssh://HOST',
  }
  const pair = { text: 'Then add each of the other machines.', command: `muster pair ssh://HOST --cluster ${name}` }
  return assess('stopped', 'fine', reason, createdAt, deploy, pair)
}

function stoppedStatus(deployment: DeploymentFacts | undefined, createdAt: string): Status {
  if (deployment === undefined) {
    const text = 'Deploy it to your clouds.'
    return assess('stopped', 'fine', 'it has not been deployed', createdAt, { text })
  }
  const abandoned = deployment.clouds.filter(({ ending }) => ending === 'written-off').map(({ name }) => name)
  if (abandoned.length === 0) {
    const text = 'Deploy it again, or delete it.'
    return assess('stopped', 'fine', 'all machines have been deleted', deployment.changedAt, { text })
  }
  const reason = `it was shut down, but machines may still be running in ${abandoned.join(', ')}`
  return assess('stopped', 'fine', reason, deployment.changedAt, { text: 'Delete them at the provider.' })
}

/** The clouds that the cluster still depends on or waits for. */
function activeClouds({ deployment }: Facts): readonly DeployedCloud[] {
  if (deployment === undefined || deployment.state === 'ended') return []
  return deployment.clouds.filter(({ ending }) => ending === undefined || ending === 'waiting')
}

/** Whether a cloud has or should have machines. If all clouds are offline, each of them matters. */
function isInUse(cloud: DeployedCloud, facts: Facts): boolean {
  const { deployment, services } = facts
  return (
    deployment?.state === 'ending' ||
    services.some((entry) => entry.cloud === cloud.name) ||
    activeClouds(facts).every(({ isOnline }) => !isOnline)
  )
}

/** Whether a cloud's report is about the current revision. A cloud that is being left stays on its last one. */
function isCurrent({ revision = 0, ending }: DeployedCloud, { deployment }: Facts): boolean {
  return ending !== undefined || revision >= (deployment?.revision ?? 0)
}

/** Offline clouds without machines do not change the state, but the owner should know. */
function idleOfflineClouds(facts: Facts): readonly Status[] {
  return activeClouds(facts)
    .filter((cloud) => !cloud.isOnline && !isInUse(cloud, facts))
    .map((cloud) => {
      const { name, hasNewAgent, ending, seenAt = facts.createdAt } = cloud
      const step = hasNewAgent && ending === undefined ? facts.steps.acceptAgent(name) : facts.steps.doctor(name)
      return assess('unreachable', 'fine', `${formatAbsence(cloud)}, so no machines can launch there`, seenAt, step)
    })
}

/** Why a cloud is not online. */
function formatAbsence({ name, hasNewAgent }: DeployedCloud): string {
  return hasNewAgent ? `${name} has a new agent that the cluster does not trust` : `the agent of ${name} is offline`
}

function cloudFindings(facts: Facts): readonly Finding[] {
  const { deployment, steps, now } = facts
  if (deployment === undefined) return []
  const { revision, changedAt } = deployment
  return activeClouds(facts).flatMap((cloud): readonly Finding[] => {
    const { name, problem } = cloud
    if (!cloud.isOnline) return isInUse(cloud, facts) ? [offlineFinding(cloud, deployment, facts)] : []
    const rejected = rejectedRevisionOf(cloud)
    if (rejected !== undefined && rejected >= revision) {
      const nextSteps = [{ text: 'Fix the cause, then deploy again.' }, steps.events()]
      return [{ state: 'failed', reason: `${name}: ${problem}`, since: changedAt, nextSteps, advice: 'give-up' }]
    }
    if (isCurrent(cloud, facts)) return reportedFindings(cloud, deployment, facts)
    if (!isInUse(cloud, facts)) return []
    const cause = problem === undefined || rejected !== undefined ? '' : `: ${problem}`
    const reason = `the agent of ${name} has not picked up revision ${revision} yet${cause}`
    const finding = { reason, since: changedAt, advice: 'wait' } as const
    return now - Date.parse(changedAt) < stretched(facts, PICKUP_TIMEOUT_MS)
      ? [{ ...finding, state: 'starting', nextSteps: [] }]
      : [{ ...finding, state: 'degraded', nextSteps: [steps.doctor(name)] }]
  })
}

/** What an agent reports about the current revision in its cloud as a whole. */
function reportedFindings(
  cloud: DeployedCloud,
  { changedAt, isPaused }: DeploymentFacts,
  facts: Facts,
): readonly Finding[] {
  const { machines, steps } = facts
  const { name, problem, conditions = [], needed = [] } = cloud
  const degraded = (reason: string, since: string, ...nextSteps: NextStep[]): Finding => ({
    ...{ state: 'degraded', reason: `${name}: ${reason}`, since, nextSteps },
    advice: 'none',
  })
  // Apart from a pause and the conditions, only the budget suspends autoscaled launches.
  const isUnexplained = (reason: string) => isPaused !== true && !conditions.some(({ message }) => message === reason)
  const overBudget = needed.flatMap(({ blockedReason }) => blockedReason ?? []).find(isUnexplained)
  const raiseBudget = { text: 'Raise the budget in the definition and deploy it, or wait for the next period.' }
  const isAsleep = machines.some(({ state, isPoweringOff }) => state === 'asleep' || isPoweringOff)
  const isUnusable = !machines.some(({ state }) => state === 'ready')
  const canFail = ({ type }: CloudCondition) => type !== 'credential-rejected' || isInUse(cloud, facts)
  return [
    ...conditions
      // An unreadable queue is part of its head's status.
      .filter((condition) => condition.type !== 'scaling-failed' && (!isAsleep || needsOwner(condition)))
      .map(
        (condition): Finding => ({
          ...degraded(condition.message, condition.since, ...stepsOfCondition(condition, cloud, steps)),
          ...withoutUndefined({ cause: condition.cause }),
          isOfCloud: true,
          blocksRepairs: condition.type === 'credential-rejected' && isInUse(cloud, facts),
          // A new revision lets a blocked cloud try again.
          advice: needsOwner(condition)
            ? 'give-up'
            : adviceByAge({ since: latest([condition.since, changedAt]) }, facts),
          ...(needsOwner(condition) && isUnusable && canFail(condition) ? { state: 'failed' as const } : {}),
        }),
      ),
    ...(problem === undefined ? [] : [degraded(problem, changedAt, steps.events())]),
    ...(overBudget === undefined ? [] : [degraded(overBudget, changedAt, raiseBudget)]),
  ]
}

/** Volumes that are smaller than the definition says. A failure to grow them is a condition of their cloud. */
function volumeFindings(facts: Facts): readonly Finding[] {
  const { deployment, definition } = facts
  if (deployment?.state !== 'running') return []
  const specs = definition.services.flatMap(({ volumes = [] }) => volumes)
  return activeClouds(facts)
    .filter(({ isOnline }) => isOnline)
    .flatMap(({ volumes = [] }) => volumes)
    .flatMap(({ name, state, sizeGiB, problem, cluster }): readonly Finding[] => {
      const { sizeGiB: desired = 0 } = specs.find((spec) => volumeNameOf(cluster?.name ?? '', spec) === name) ?? {}
      if (state !== 'in-use' || problem !== undefined || sizeGiB >= desired) return []
      const reason = `volume ${name} is growing to ${desired} GiB`
      return [{ state: 'starting', reason, since: deployment.changedAt, nextSteps: [], advice: 'wait' }]
    })
}

/** Own machines that have failed, or are getting ready. Those that are away affect nothing. */
function hostFindings({ hosts, deployment, createdAt, steps }: Facts): readonly Finding[] {
  return hosts.flatMap((host): readonly Finding[] => {
    const { name, state, since = deployment?.changedAt ?? createdAt } = host
    const finding = { reason: `${name}: ${explainHost(host)}`, since }
    if (state === 'preparing') return [{ ...finding, state: 'ready', nextSteps: [], advice: 'wait' }]
    const nextSteps = [steps.onMachine(), steps.removeHost(name)]
    return state === 'failed' ? [{ ...finding, state: 'degraded', nextSteps, advice: 'none' }] : []
  })
}

function needsOwner({ type }: CloudCondition): boolean {
  return type === 'credential-rejected' || type === 'refused' || type === 'volume-failed'
}

/** The revision that a cloud's agent has rejected, if any. */
function rejectedRevisionOf({ problem }: DeployedCloud): number | undefined {
  const revision = problem?.match(/^Revision (\d+) was rejected/)?.[1]
  return revision === undefined ? undefined : Number(revision)
}

function stepsOfCondition(
  { type, cause }: CloudCondition,
  { name: cloud, hasGateway }: DeployedCloud,
  steps: NextSteps,
): readonly NextStep[] {
  switch (type) {
    case 'credential-rejected':
      return [credentialStep(hasGateway)]
    case 'workers-blocked':
      if (cause?.outputOf !== undefined) return [steps.failedStep(cause.outputOf)]
      return [
        { text: `Fix the cause and deploy again to retry now, or remove ${cloud} from the definition.` },
        steps.events(),
      ]
    case 'scaling-failed':
      return []
    case 'volume-failed':
      return [{ text: 'Fix the cause. Muster keeps trying.', command: 'muster volume list' }]
    case 'refused':
      return [{ text: `Change the definition and deploy it, or ask the owner of ${cloud} to allow it.` }]
  }
}

function offlineFinding(cloud: DeployedCloud, deployment: DeploymentFacts, facts: Facts): Finding {
  const { definition, services, machines, steps } = facts
  const { name, problem, seenAt } = cloud
  const hosted = definition.services.filter(({ name: service }) =>
    services.some((entry) => entry.service === service && entry.cloud === name),
  )
  const isEssential =
    deployment.state === 'ending' ||
    hosted.some(({ kind }) => kind === 'singleton') ||
    !machines.some(({ state }) => state === 'ready')
  const movable =
    definition.clouds.length > 1 ? hosted.filter((one) => isSingletonService(one) && one.volumes === undefined) : []
  const count = cloud.machines.length
  const unknown = count === 0 ? '' : `, so the state of ${formatCount(count, 'machine')} is unknown`
  const finding = {
    state: isEssential ? 'unreachable' : 'degraded',
    reason: `${formatAbsence(cloud)}${unknown}`,
    since: seenAt ?? deployment.changedAt,
  } as const
  if (cloud.hasNewAgent && cloud.ending === undefined) {
    return { ...finding, nextSteps: [steps.acceptAgent(name)], advice: 'give-up' }
  }
  return {
    ...finding,
    reason: problem === undefined || cloud.hasNewAgent ? finding.reason : `${finding.reason} (${problem})`,
    nextSteps: [
      steps.doctor(name),
      ...(deployment.state === 'ending' ? [steps.forget(name)] : movable.map((one) => steps.declareLost(one.name))),
    ],
    advice: 'wait',
  }
}

/** One finding for each group of machines of a service that are not ready for the same reason. */
function machineFindings(facts: Facts): readonly Finding[] {
  const { definition, machines, steps } = facts
  const clouds = new Map(activeClouds(facts).map((cloud) => [cloud.name, cloud]))
  const relevant = machines.filter(({ state, outlook, nextSteps, isEarly, isConsequence, cloud }) => {
    if (isConsequence === true || (isEarly === true && state === 'starting')) return false
    // A machine that is stopped with nothing for its owner to do is not needed now, unless it cannot start.
    if (state === 'ready' || (state === 'stopped' && outlook !== 'fault' && nextSteps.length === 0)) return false
    // An offline cloud has its own finding.
    return clouds.get(cloud)?.isOnline === true
  })
  const working = new Set(machines.filter(({ state }) => state === 'ready').map(({ service }) => service))
  const groups = Map.groupBy(relevant, ({ service, state, reason }) => `${service} ${state} ${reason}`)
  const rank = ({ service }: AssessedMachine) => definition.services.findIndex(({ name }) => name === service)
  return [...groups.values()]
    .flatMap((group) => {
      const [oldest] = group.toSorted((left, right) => Date.parse(left.since) - Date.parse(right.since))
      return oldest === undefined ? [] : [{ group, oldest }]
    })
    .toSorted((left, right) => rank(left.oldest) - rank(right.oldest))
    .map(({ group, oldest }): Finding => {
      const service = definition.services.find(({ name }) => name === oldest.service)
      const cloud = clouds.get(oldest.cloud)
      const more = group.length > MAX_NAMED_MACHINES ? ` and ${group.length - MAX_NAMED_MACHINES} more` : ''
      const effect = effectOf(oldest, service, { isServiceUp: working.has(oldest.service), isAnyUp: working.size > 0 })
      return {
        ...toStatus(oldest),
        state: effect === 'starting' && group.every((one) => isExtraCapacity(one, facts)) ? 'ready' : effect,
        reason: `${group.slice(0, MAX_NAMED_MACHINES).map(steps.nameOf).join(', ')}${more}: ${oldest.reason}`,
        // The revision that the agent has yet to pick up may be the fix.
        advice: cloud === undefined || isCurrent(cloud, facts) ? adviceFor(oldest, facts) : 'wait',
      }
    })
}

/** Whether a cluster can be used while a service's machines start in a cloud, because they only add capacity. */
function isExtraCapacity(
  { service, cloud }: Pick<ServiceCounts, 'service' | 'cloud'>,
  { definition, deployment, services }: Facts,
): boolean {
  const { kind, min = 0 } = definition.services.find(({ name }) => name === service) ?? {}
  const readyOf = (name: string | undefined) => sumCounts(services.filter((entry) => entry.service === name)).ready ?? 0
  if (kind === 'per-cloud')
    return deployment?.clouds.some(({ name, phase }) => name === cloud && phase !== undefined) === true
  if (kind !== 'scalable' || readyOf(service) < min) return false
  // A queue accepts jobs before it has any worker.
  return readyOf(service) > 0 || readyOf(findQueueService(definition.services)?.name) > 0
}

/** The state that a machine which is not ready gives its cluster. */
function effectOf(
  { state, outlook, isPoweringOff }: AssessedMachine,
  service: ClusterService | undefined,
  { isServiceUp, isAnyUp }: { readonly isServiceUp: boolean; readonly isAnyUp: boolean },
): State {
  const isEssential = !isAnyUp || (!isServiceUp && service !== undefined && service.kind !== 'scalable')
  switch (outlook) {
    case 'progress':
      if (isPoweringOff === true && isEssential) return state
      // Machines come and go in a healthy cluster. One that is being removed takes nothing away from the others.
      return state === 'starting' ? 'starting' : 'ready'
    case 'fine':
      return isEssential ? state : state === 'stopped' ? 'degraded' : 'ready'
    case 'blocked':
      return state === 'failed' && !isAnyUp ? 'failed' : 'degraded'
    case 'fault':
      return isEssential || (state === 'failed' && !isServiceUp) ? state : 'degraded'
  }
}

function adviceFor(machine: AssessedMachine, facts: Facts): Finding['advice'] {
  const { state, outlook, cause, since } = machine
  if (state === 'failed' || cause?.isPermanent === true) return 'give-up'
  // A new revision may be the fix, and the queue is read again only after it has been applied.
  if (cause?.kind === 'queue-unreadable')
    return adviceByAge({ since: latest([since, facts.deployment?.changedAt ?? since]) }, facts)
  if (outlook === 'fault')
    return state === 'stopped' && machine.peer === undefined ? 'none' : adviceByAge(machine, facts)
  return outlook === 'fine' ? 'none' : 'wait'
}

function adviceByAge({ since }: Pick<Status, 'since'>, time: Time): Finding['advice'] {
  return time.now - Date.parse(since) < stretched(time, PATIENCE_MS) ? 'wait' : 'give-up'
}

/** Services that have fewer or more machines than desired. */
function missingFindings(facts: Facts): readonly Finding[] {
  const { deployment, machines, services } = facts
  if (deployment?.state !== 'running') return []
  const staying = Map.groupBy(
    machines.filter(
      ({ state, outlook, isPoweringOff }) =>
        state !== 'deleting' && (state !== 'draining' || outlook === 'fine' || isPoweringOff),
    ),
    ({ service, cloud }) => `${service} ${cloud}`,
  )
  return services.flatMap(({ service, cloud: name, desired }): readonly Finding[] => {
    const cloud = deployment.clouds.find((one) => one.name === name)
    if (cloud?.isOnline !== true || !isCurrent(cloud, facts) || cloud.machines.length >= MAX_REPORTED_MACHINES)
      return []
    const present = staying.get(`${service} ${name}`) ?? []
    const missing = desired - present.length
    const changes = [...cloud.machines, ...(cloud.hosts ?? [])].flatMap((one) => one.since ?? [])
    const since = latest([deployment.changedAt, ...changes])
    if (missing <= 0) {
      const hasSurplus = present.filter(({ state }) => state !== 'stopped').length > desired
      const reason = `${service} is scaling down`
      return hasSurplus ? [{ state: 'ready', reason, since, nextSteps: [], advice: 'wait' }] : []
    }
    return [shortageFinding({ service, cloud, missing, since }, facts)]
  })
}

interface Shortage {
  readonly service: string
  readonly cloud: DeployedCloud
  readonly missing: number
  readonly since: string
}

function shortageFinding({ service, cloud, missing, since }: Shortage, facts: Facts): Finding {
  const { definition, services, steps, now } = facts
  const state = isExtraCapacity({ service, cloud: cloud.name }, facts) ? 'ready' : 'starting'
  const isAutoscaled = cloud.needed?.some((entry) => entry.service === service) === true
  const subject = `${formatCount(missing, 'machine')} of ${service} in ${cloud.name}`
  const { dependsOn = [] } = definition.services.find(({ name }) => name === service) ?? {}
  const awaited = dependsOn.filter((name) =>
    services.some((entry) => entry.service === name && (entry.counts.ready ?? 0) < entry.desired),
  )
  // The dependency has its own finding, which says whether waiting helps.
  if (awaited.length > 0) {
    const reason = `${subject} will launch when ${awaited.join(' and ')} ${awaited.length === 1 ? 'is' : 'are'} ready`
    return { state: isAutoscaled ? state : 'starting', reason, since, nextSteps: [], advice: 'none' }
  }
  const isExplained = cloud.problem !== undefined || (cloud.conditions ?? []).length > 0
  const advice = isExplained ? 'none' : 'wait'
  // The time at which the autoscaler raised a count is not known.
  if (isAutoscaled || now - Date.parse(since) < PATIENCE_MS) {
    const reason = `${subject} ${missing === 1 ? 'has' : 'have'} not been requested yet`
    return { state, reason, since, nextSteps: [], advice }
  }
  const reason = `${subject} ${missing === 1 ? 'is' : 'are'} missing`
  return { state: 'degraded', reason, since, nextSteps: [steps.events()], advice }
}

function latest(times: readonly [string, ...string[]]): string {
  return times.reduce((left, right) => (Date.parse(right) > Date.parse(left) ? right : left))
}
