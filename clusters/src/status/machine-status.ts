import { formatDeployedContext } from '@muster/protocol/format/deployed-context.ts'
import { type Stretchable, stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { ClusterService, ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Cause, Condition, NextStep, State, Status } from '@muster/protocol/wire/clusters/status.ts'
import { parseContextFile } from '../definition/context-files.ts'
import { findHost, formatAway } from '../operations/find-host.ts'
import { findStepCause, toServiceCause } from './cause.ts'
import { formatRepair, OCCUPANCY_REASONS } from './format-repair.ts'
import type { NextSteps } from './next-steps.ts'
import { credentialStep } from './warnings.ts'

/**
 * What a status means for the cluster.
 * - `fine`: it is as its owner wants it
 * - `progress`: Muster is working on it, and it ends by itself
 * - `blocked`: Muster keeps trying, but something is in the way
 * - `fault`: it is not working
 */
export type Outlook = 'fine' | 'progress' | 'blocked' | 'fault'

/** A status with its outlook. */
export interface Assessment extends Status {
  readonly outlook: Outlook
  /** Set while it is being stopped. Unlike other draining machines, it keeps its slot. */
  readonly isPoweringOff?: boolean
}

/** The surroundings of a machine that a cloud agent reports. */
export interface MachineInputs extends Stretchable {
  /** Undefined if the service has been removed, or the cluster is being deleted. */
  readonly service: ClusterService | undefined
  /** The `source` of the cluster's queue, if it has one. */
  readonly batchSystem: string | undefined
  readonly cloud: DeployedCloud
  readonly deployment: Pick<Deployment, 'state' | 'changedAt' | 'isPaused'>
  readonly steps: NextSteps
  /** Epoch milliseconds. */
  readonly now: number
}

/** How long a problem may last before it is no longer expected to go away by itself. */
export const PATIENCE_MS = 5 * MINUTE_MS

/** How long a service may take to pass its probe once its context is applied. */
const FIRST_PROBE_TIMEOUT_MS = MINUTE_MS

/** How long a service may be stopped in passing, as for an upgrade of its package. */
const STOPPED_TIMEOUT_MS = 30_000

/** How long a gateway may take to forward ports to a machine that has joined. */
const FORWARDING_TIMEOUT_MS = MINUTE_MS

/** Time in which a powered-off worker is deleted. */
const POWERED_OFF_TIMEOUT_MS = 2 * MINUTE_MS

/** Time in which an own machine is reported as offline. Its worker is found unreachable earlier. */
const OFFLINE_REPORT_TIMEOUT_MS = MINUTE_MS

/** Builds an assessment. */
export function assess(
  state: State,
  outlook: Outlook,
  reason: string,
  since: string,
  ...nextSteps: readonly NextStep[]
): Assessment {
  return { state, outlook, reason, since, nextSteps: [...nextSteps] }
}

/** Marks an assessment as the consequence of a cloud's refusal. @param message - the cloud's own */
function refused(assessment: Assessment, message: string, isPermanent = false): Assessment {
  return { ...assessment, cause: { kind: 'refusal', message, ...(isPermanent && { isPermanent }) } }
}

/** While a cloud rejects its agent's credential, that is the cause of whatever else it refuses. */
function withCloudCause(assessment: Assessment, { conditions = [], hasGateway }: DeployedCloud): Assessment {
  const cause = conditions.find(({ type }) => type === 'credential-rejected')?.cause
  if (cause === undefined || assessment.cause?.kind !== 'refusal') return assessment
  return { ...assessment, cause, nextSteps: [credentialStep(hasGateway)] }
}

/** A machine that has gone silent during a step, or after a failed one, has probably done so because of it. */
function withLastStep(assessment: Assessment, machine: MachineReport): Assessment {
  const cause = findStepCause(machine, [])
  return cause === undefined
    ? assessment
    : { ...assessment, cause, reason: `${cause.message}, and now ${assessment.reason}` }
}

/** Computes the status of a machine from its agent's report. The first rule that applies decides. */
export function assessMachine(machine: MachineReport, inputs: MachineInputs): Assessment {
  const { cloud, deployment, steps } = inputs
  const reported =
    assessAbsence(machine, inputs) ??
    assessDeletion(machine, inputs) ??
    assessPower(machine, inputs) ??
    assessDrain(machine, inputs) ??
    assessLaunch(machine, inputs) ??
    assessDefinition(machine, inputs) ??
    assessContext(machine, inputs) ??
    assessStorage(machine, inputs) ??
    assessSpec(machine, inputs) ??
    assessHealth(machine, inputs)
  const since = cloud.seenAt ?? deployment.changedAt
  if (cloud.ending === 'written-off') {
    const step = { text: 'If it is still running, delete it at the provider to stop paying for it.' }
    return assess('unreachable', 'fine', 'its cloud was abandoned, so it may still be running', since, step)
  }
  if (cloud.isOnline) {
    const isSilent = reported.state === 'unreachable' && reported.outlook === 'fault'
    return isSilent ? withLastStep(reported, machine) : withCloudCause(reported, cloud)
  }
  if (cloud.hasNewAgent === true) {
    const reason = `${cloud.name} has a new agent; last known state: ${reported.state}`
    const step = cloud.ending === undefined ? steps.acceptAgent(cloud.name) : { text: 'Delete it at the provider.' }
    return assess('unreachable', 'fault', reason, since, step)
  }
  const reason = `the agent of ${cloud.name} is offline; last known state: ${reported.state}`
  return assess('unreachable', 'fault', reason, since, steps.doctor(cloud.name))
}

function conditionOf({ conditions = [] }: MachineReport, ...types: readonly Condition['type'][]) {
  return types.flatMap((type) => conditions.filter((condition) => condition.type === type))[0]
}

/** A worker whose own machine is away stays listed until its jobs have been requeued. */
function assessAbsence(machine: MachineReport, inputs: MachineInputs): Assessment | undefined {
  const { cloud, deployment, now } = inputs
  const host = deployment.state === 'running' ? findHost(cloud, machine) : undefined
  if (host === undefined) return undefined
  const reason = formatAway(host)
  if (reason !== undefined) return assess('stopped', 'fine', reason, host.since ?? machine.since)
  const since = conditionOf(machine, 'unreachable')?.since
  if (since === undefined || now - Date.parse(since) >= stretched(inputs, OFFLINE_REPORT_TIMEOUT_MS)) return undefined
  return assess('unreachable', 'fine', `${host.name} may have been switched off`, since)
}

function assessDeletion(machine: MachineReport, { cloud, steps, now }: MachineInputs): Assessment | undefined {
  if (machine.phase !== 'deleting') return undefined
  const failing = conditionOf(machine, 'delete-failing')
  if (failing === undefined) return assess('deleting', 'progress', machine.reason ?? 'no longer needed', machine.since)
  const text = `Muster keeps retrying. Remove the cause at the provider, or delete the machine there, or ask the owner of ${cloud.name} to.`
  const state = now - Date.parse(failing.since) < PATIENCE_MS ? 'deleting' : 'failed'
  return refused(assess(state, 'blocked', failing.message, failing.since, { text }, steps.events()), failing.message)
}

/** Machines that are off, on their way up or down, or out of reach. */
function assessPower(machine: MachineReport, inputs: MachineInputs): Assessment | undefined {
  const { cloud, steps } = inputs
  const slot = { ...machine, cloud: cloud.name }
  const remedies = machine.hasData === true ? [steps.restart(slot), steps.console(slot), steps.replace(slot)] : []
  const { condition } = machine
  if (condition !== undefined) {
    const { type, since, message } = condition
    const detail = message === undefined ? '' : `: ${message}`
    if (type === 'stopping' || type === 'stopped') return assessStop(slot, condition, inputs)
    if (type === 'error') return assess('failed', 'fault', `the cloud reports an error${detail}`, since, ...remedies)
    if (type === 'silent') {
      return assess('unreachable', 'fault', `it is running but does not respond${detail}`, since, ...remedies)
    }
    return message === undefined
      ? assess('starting', 'progress', 'it is being restarted', since, steps.console(slot, 'Watch it boot.'))
      : refused(assess('stopped', 'fault', `the cloud refuses to start it${detail}`, since, ...remedies), message)
  }
  const poweredOff = conditionOf(machine, 'powered-off')
  if (poweredOff !== undefined) return assessPoweredOff(machine, poweredOff, inputs)
  const unreachable = conditionOf(machine, 'unreachable')
  if (unreachable === undefined) return undefined
  if (machine.occupancy !== undefined) {
    const reason = `${unreachable.message}, and is kept because ${OCCUPANCY_REASONS[machine.occupancy]}`
    return assess('unreachable', 'fault', reason, unreachable.since, steps.onMachine(), steps.restart(slot))
  }
  const nextSteps = remedies.length > 0 ? remedies : [steps.console(slot)]
  return assess('unreachable', 'fault', unreachable.message, unreachable.since, ...nextSteps)
}

/** A machine that is off although Muster has not stopped it. */
function assessPoweredOff(
  machine: MachineReport,
  { message, since }: Condition,
  { service, steps, now }: MachineInputs,
): Assessment {
  if (machine.maintenance !== undefined) {
    return assess('stopped', 'fine', 'it was drained and powered off', since, steps.resume(machine))
  }
  if (service?.kind === 'scalable' && machine.phase === 'joined' && now - Date.parse(since) < POWERED_OFF_TIMEOUT_MS)
    return assess('stopped', 'progress', 'it was powered off, so its jobs are requeued and it is deleted', since)
  const text = 'Power it on at the provider, or wait for Muster to replace it.'
  return assess('stopped', 'fault', message, since, { text })
}

function assessStop(
  slot: MachineReport & Pick<ClusterSlot, 'cloud'>,
  { type, since, stopReason, message }: NonNullable<MachineReport['condition']>,
  { deployment, steps }: MachineInputs,
): Assessment {
  const [cause, ...nextSteps] = ((): readonly [string, ...NextStep[]] => {
    switch (stopReason) {
      case 'owner':
        return ['its owner stopped it', steps.start(slot)]
      case 'cloud-owner':
        return [
          `the owner of ${slot.cloud} stopped it`,
          { text: `The owner of ${slot.cloud} can start it again with "muster machine start --cloud CLOUD".` },
        ]
      case 'allowance':
        return [
          `it is beyond what the owner of ${slot.cloud} allows you`,
          { text: `Ask the owner of ${slot.cloud} to allow more. The machine then starts by itself, with its data.` },
        ]
      case 'expired':
        return ['the cluster has expired', { text: 'Deploy the cluster with a later "endsAt".' }, steps.deleteData()]
      case 'removed':
        if (deployment.state !== 'running') {
          const cause = 'the cluster was deleted, but not its data'
          return [cause, { text: 'Deploy the cluster again to get at its files.' }, steps.deleteData()]
        }
        return [
          'it is no longer part of the deployment',
          { text: 'Add it to the definition again, and deploy that.' },
          steps.replace(slot, 'Or delete it, which destroys the data on its disk.'),
        ]
      case 'asleep':
        return ['the cluster is idle']
      case 'unused':
        return [`the cluster does not need ${slot.cloud} now`]
      default:
        return ['it was drained and powered off', steps.resume(slot)]
    }
  })()
  if (type === 'stopped' && stopReason === 'asleep') {
    if (deployment.state !== 'running') return assess('deleting', 'progress', 'the cluster is being deleted', since)
    return assess('asleep', 'fine', `${cause}; ssh, rsync or "muster run" wakes it`, since)
  }
  if (type === 'stopped') return assess('stopped', 'fine', `${cause}; its disk is kept`, since, ...nextSteps)
  return message === undefined
    ? { ...assess('draining', 'progress', `it is powering off because ${cause}`, since), isPoweringOff: true }
    : refused(assess('degraded', 'blocked', `the cloud refuses to stop it: ${message}`, since, steps.events()), message)
}

function assessDrain(machine: MachineReport, inputs: MachineInputs): Assessment | undefined {
  const { service, deployment, steps } = inputs
  const { phase, maintenance, since, changedAt = since, reason = 'no longer needed' } = machine
  if (phase === 'draining') {
    const login = machine.occupancy === 'login' ? `; ${OCCUPANCY_REASONS.login}` : ''
    return assess('draining', 'progress', `finishing its work: ${reason}${login}`, since)
  }
  if (deployment.state !== 'running') {
    return assess('deleting', 'progress', 'the cluster is being deleted', deployment.changedAt)
  }
  if (service === undefined) return assess('draining', 'progress', 'its service was removed', deployment.changedAt)
  if (maintenance === undefined) return undefined
  if (machine.upkeep?.isRebootDue === true)
    return assess('draining', 'fine', 'it reboots for security updates once its jobs have ended', changedAt)
  const detail = maintenance === 'drained' ? 'has no work left' : 'is finishing its work'
  const resume = steps.resume(machine)
  return assess('draining', 'fine', `it was drained by its owner and ${detail}`, changedAt, resume)
}

function assessLaunch(machine: MachineReport, { cloud, deployment, steps }: MachineInputs): Assessment | undefined {
  const { phase, since, reason } = machine
  if (phase === 'joined') return undefined
  if (phase === 'booting') {
    const watch = steps.console(machine, 'If this takes long, read its console.')
    const message = conditionOf(machine, 'install-failed')?.message
    if (message === undefined) return assess('starting', 'progress', 'booting; it has not joined yet', since, watch)
    return { ...assess('starting', 'progress', message, since, watch), cause: { kind: 'failed-step', message } }
  }
  if (phase !== 'pending') return assess('starting', 'progress', reason ?? 'the cloud is creating it', since)
  if (deployment.isPaused === true) {
    return assess('stopped', 'fault', 'not launched: the cluster is paused', since, steps.unpause())
  }
  const condition = conditionOf(machine, 'not-joining', 'launch-failed', 'launch-refused', 'launch-blocked')
  if (condition === undefined) {
    return assess('starting', 'progress', `waiting to launch${reason === undefined ? '' : `: ${reason}`}`, since)
  }
  const { type, message } = condition
  if (type === 'launch-blocked' || type === 'launch-refused') {
    const events = steps.events('See what the cloud has responded.')
    const waiting = assess('starting', 'blocked', `waiting to launch: ${message}`, condition.since, events)
    return type === 'launch-refused' ? refused(waiting, message) : waiting
  }
  if (type === 'launch-failed') {
    const text = 'Fix the cause in the definition or at the provider, then deploy again.'
    const reason = `cannot launch: ${message}`
    return refused(
      assess('failed', 'fault', reason, condition.since, { text }, steps.doctor(cloud.name)),
      message,
      true,
    )
  }
  const first = cloud.hasConsoles === false ? 'See what happened.' : 'Read its last console lines.'
  const events = steps.events(
    `${first} The image must run the Muster agent, and the machine must be able to reach the cloud agent.`,
  )
  return assess('failed', 'fault', message, condition.since, events, steps.testBoot(cloud.name))
}

function assessStorage(machine: MachineReport, { service, steps }: MachineInputs): Assessment | undefined {
  const problem = conditionOf(machine, 'storage-unavailable', 'storage-full')
  if (problem === undefined) return undefined
  const { type, message, since } = problem
  if (type === 'storage-full')
    return assess('degraded', 'fault', message, since, {
      text: 'Delete files, or raise "sizeGiB" of the volume and deploy again.',
    })
  const log = steps.inspect(machine)
  if (service?.volumes !== undefined) return assess('degraded', 'fault', message, since, log)
  const text = "Check the home's server. Jobs wait for it, and this machine carries on by itself once it is back."
  return assess('degraded', 'fault', message, since, { text }, log)
}

/** A machine that keeps an older definition neither follows the cluster's changes nor gets its upgrade. */
function assessDefinition(machine: MachineReport, { deployment, steps }: MachineInputs): Assessment | undefined {
  const refusal = machine.conditions?.find(({ refusesDefinition }) => refusesDefinition)
  if (refusal === undefined) return undefined
  const upgrade = {
    text: 'Deploy the cluster with the latest Muster, which also upgrades its agents.',
    command: 'muster up',
  }
  // A new revision may be the fix, so the machine gets its time to recover again.
  const since = Date.parse(deployment.changedAt) > Date.parse(refusal.since) ? deployment.changedAt : refusal.since
  return assess('degraded', 'fault', refusal.message, since, upgrade, steps.inspect(machine))
}

function assessContext(machine: MachineReport, { service, cloud, steps }: MachineInputs): Assessment | undefined {
  const { context, since, changedAt = since } = machine
  // A service without a context gets a built-in one for its volumes, home and users.
  const isOutdated = conditionOf(machine, 'context-outdated') !== undefined
  const builtIn = context?.name ?? (isOutdated ? 'cluster' : undefined)
  const desired = (parseContextFile(service?.context)?.path ?? service?.context)?.replace(/^.*\//, '') ?? builtIn
  if (desired === undefined) return undefined
  const pinned = context && `${context.name}@${context.version}`
  const isCurrent = [context?.name, pinned].includes(desired) && !isOutdated
  const slot = { ...machine, cloud: cloud.name }
  if (machine.isEarly === true && context === undefined)
    return assess('starting', 'progress', 'waiting for the head', changedAt)
  const watch = steps.console(slot, 'If this takes long, read its console.')
  if (!isCurrent) return assess('starting', 'progress', `waiting for context ${desired}`, changedAt, watch)
  const cause = findStepCause(machine, machine.conditions ?? [])
  if (cause === undefined) return undefined
  if (cause.kind === 'running-step')
    return { ...assess('starting', 'progress', cause.message, changedAt, watch), cause }
  return assessFailedStep(slot, cause, steps)
}

function assessFailedStep(machine: MachineReport, cause: Cause, steps: NextSteps): Assessment {
  const since = conditionOf(machine, 'context-failed')?.since ?? machine.changedAt ?? machine.since
  const step =
    cause.outputOf === undefined
      ? steps.console(machine, 'Deploy a fixed context. To find the failing step, read its console.')
      : steps.failedStep(steps.nameOf(machine))
  const state = machine.context?.state === 'partial' ? 'degraded' : 'failed'
  return { ...assess(state, 'fault', cause.message, since, step), cause }
}

/** The conditions that a ready machine can have. */
const NOTICES: readonly Condition['type'][] = ['limits-unenforced', 'backup-scheduled', 'storage-low']

function assessSpec(machine: MachineReport, inputs: MachineInputs): Assessment | undefined {
  const { deployment, steps } = inputs
  // Its health matters more.
  if (assessQueue(machine, inputs) !== undefined) return undefined
  if (machine.isOutdated !== true || machine.conditions?.some(({ type }) => !NOTICES.includes(type))) return undefined
  const reason = 'it keeps its old flavor, image or access, because replacing it would destroy its data'
  const replace = steps.replace(machine, 'Or replace it, which destroys the data on its disk.')
  return assess('degraded', 'fine', reason, deployment.changedAt, { text: 'Deploy its old settings again.' }, replace)
}

function assessFault(fault: Condition, machine: MachineReport, { cloud, steps }: MachineInputs): Assessment {
  const text = `Check that the service is running, and that firewalls and routes let machines in ${cloud.name} reach that address and port.`
  const nextSteps = [...(fault.type === 'dependency-unreachable' ? [{ text }] : []), steps.inspect(machine)]
  if (machine.repair !== undefined) nextSteps.unshift({ text: formatRepair(machine.repair, machine.occupancy) })
  if (machine.hasData === true) nextSteps.push(steps.restart(machine))
  else if (fault.type === 'probe-failing') nextSteps.push(steps.replaceUnhealthy(machine))
  return assess('degraded', 'fault', fault.message, fault.since, ...nextSteps)
}

function assessService({ message, since }: Condition, machine: MachineReport, inputs: MachineInputs): Assessment {
  const { service, steps, now } = inputs
  const { repair, occupancy } = machine
  if (repair?.service === undefined) return assess('degraded', 'fault', message, since, steps.inspect(machine))
  const nextSteps = [{ text: formatRepair(repair, occupancy) }, steps.inspect(machine)]
  const isOverdue = now - Date.parse(since) >= stretched(inputs, STOPPED_TIMEOUT_MS)
  // The cluster can do without any one worker.
  const isPermanent = repair.service.state === 'stopped' && isOverdue && service?.kind !== 'scalable'
  return {
    ...assess('degraded', 'fault', message, since, ...nextSteps),
    cause: { ...toServiceCause(machine.name, repair.service), ...(isPermanent && { isPermanent }) },
  }
}

/** A head reports to every cloud that it cannot read its queue. Its own cloud has the most recent report. */
function assessQueue(machine: MachineReport, { service, cloud, steps }: MachineInputs): Assessment | undefined {
  const condition = cloud.conditions?.find(({ type }) => type === 'scaling-failed')
  if (service?.demand === undefined || condition === undefined) return undefined
  const { message, since } = condition
  return {
    ...assess('degraded', 'fault', message, since, steps.inspect(machine)),
    cause: { kind: 'queue-unreadable', message },
  }
}

function assessHealth(machine: MachineReport, inputs: MachineInputs): Assessment {
  const { service, cloud, steps, now } = inputs
  const { since, changedAt = since, context } = machine
  const slot = { ...machine, cloud: cloud.name }
  const offline = conditionOf(machine, 'network-unavailable')
  if (offline !== undefined) {
    const text = 'Fix the cause, or set "network: native" if the clouds can reach each other without an overlay.'
    return assess('degraded', 'fault', offline.message, offline.since, { text }, steps.inspect(slot))
  }
  const closed = conditionOf(machine, 'not-forwarded')
  if (closed !== undefined) {
    const text = `On the gateway of ${cloud.name}, check "systemctl status muster-cloud-agent muster-forward", and the agent's "forward_ports".`
    return now - Date.parse(closed.since) < stretched(inputs, FORWARDING_TIMEOUT_MS)
      ? assess('starting', 'progress', closed.message, closed.since)
      : assess('degraded', 'fault', closed.message, closed.since, { text })
  }
  const cordoned = conditionOf(machine, 'queue-cordoned')
  if (cordoned !== undefined) {
    return assess('degraded', 'fine', cordoned.message, cordoned.since, steps.uncordon(machine, inputs.batchSystem))
  }
  const down = conditionOf(machine, 'service-down')
  if (down !== undefined) return assessService(down, machine, inputs)
  const pending = conditionOf(machine, 'probe-pending', 'queue-pending')
  const timeoutMs = stretched(inputs, pending?.type === 'probe-pending' ? FIRST_PROBE_TIMEOUT_MS : PATIENCE_MS)
  const overdue = pending !== undefined && now - Date.parse(pending.since) >= timeoutMs ? pending : undefined
  const fault = conditionOf(machine, 'dependency-unreachable', 'queue-unusable', 'probe-failing') ?? overdue
  if (fault !== undefined) return assessFault(fault, machine, inputs)
  if (pending !== undefined) return assess('starting', 'progress', pending.message, pending.since)
  const unreadable = assessQueue(machine, inputs)
  if (unreadable !== undefined) return unreadable
  const backup = conditionOf(machine, 'backup-failing')
  if (backup !== undefined) {
    const step = steps.events('Fix the cause. Until then, all changes since the last backup could be lost.')
    return assess('degraded', 'fault', backup.message, backup.since, step)
  }
  const slow = conditionOf(machine, 'network-slow')
  if (slow !== undefined) {
    const text = `Give a fixed service "access: public", and let machines in ${cloud.name} reach its WireGuard port over UDP.`
    return assess('degraded', 'fine', slow.message, slow.since, { text })
  }
  const checks = [
    context === undefined ? 'joined' : `context ${formatDeployedContext(context)} applied`,
    ...(hasProbe(service) ? ['probe passing'] : []),
  ]
  const notices = (machine.conditions ?? []).filter(({ type }) => NOTICES.includes(type)).map(({ message }) => message)
  return assess('ready', 'fine', [checks.join(', '), ...notices].join('; '), changedAt)
}

/** Whether a service has a health probe. */
export function hasProbe(service: Pick<ClusterService, 'provides'> | undefined): boolean {
  return (service?.provides ?? []).some(({ probe }) => probe !== undefined)
}
