import { type Static, Type } from 'typebox'
import { MAX_MESSAGE_LENGTH, Timestamp } from '../common.ts'
import { MachineName } from './labels.ts'

/*
 * Agents report facts as conditions. `clusters/src/status` turns them into the one status that the API, the pages and
 * the CLI show; see docs/reference/status.md.
 */

/** Maximum number of conditions of one machine, or of one cluster in one cloud. Senders drop the rest. */
export const MAX_CONDITIONS = 8

function conditionOf<const Types extends string[]>(types: readonly [...Types]) {
  return Type.Object({
    type: Type.Enum(types),
    /** The specifics, as a lower-case clause without a period, such as `cannot reach head:6817`. */
    message: Type.String({ maxLength: MAX_MESSAGE_LENGTH }),
    /** When it began. It stays the same while the condition lasts, so that unchanged reports are not resent. */
    since: Timestamp,
  })
}

/**
 * A fact that keeps a machine from being ready. It is reported for as long as it is true.
 * - `launch-blocked`: the launch waits for one of Muster's own limits, such as a budget
 * - `launch-refused`: the cloud has refused the launch for now, for example because of a quota
 * - `launch-failed`: the launch cannot succeed until somebody changes something
 * - `install-failed`: it is booting, and has failed to install the VM agent
 * - `not-joining`: the launch waits because the previous machine of its service never joined
 * - `unreachable`: the machine has joined, but its agent has lost contact with it
 * - `context-outdated`: it has not received the deployed context or parameters yet
 * - `context-failed`: its context could not be applied, or only partly
 * - `service-down`: one of its services was stopped, or keeps failing
 * - `probe-pending`: its service has not passed its health probe yet
 * - `probe-failing`: its service fails its health probe
 * - `dependency-unreachable`: it cannot connect to a service that it needs
 * - `queue-pending`: it is a worker that has not registered with its queue yet, which is normal after a boot
 * - `queue-unusable`: it is a worker on which its queue cannot run jobs
 * - `queue-cordoned`: it is a worker that is out of service in its queue on purpose, or in an unrecognized state
 * - `limits-unenforced`: it is a worker whose kernel does not limit its jobs; it is ready nevertheless
 * - `backup-failing`: one of its volumes is not being backed up
 * - `backup-scheduled`: says when a volume was last backed up; the machine is ready nevertheless
 * - `network-unavailable`: it has no WireGuard interface, or cannot reach any hub of the overlay network
 * - `network-slow`: its packets to other clouds travel through the mesh
 * - `not-forwarded`: it has public access through a gateway, which does not relay ssh or forward ports to it
 * - `storage-unavailable`: the shared home or a volume is not mounted, or does not respond
 * - `storage-full`: the shared home or a volume has no space left
 * - `storage-low`: one of its volumes is nearly full; it is ready nevertheless
 * - `powered-off`: the cloud reports it as stopped, although it should be running
 * - `delete-failing`: the cloud refuses to delete it, or has not done so
 */
export const Condition = Type.Object({
  ...conditionOf([
    'launch-blocked',
    'launch-refused',
    'launch-failed',
    'install-failed',
    'not-joining',
    'unreachable',
    'context-outdated',
    'context-failed',
    'service-down',
    'probe-pending',
    'probe-failing',
    'dependency-unreachable',
    'queue-pending',
    'queue-unusable',
    'queue-cordoned',
    'limits-unenforced',
    'backup-failing',
    'backup-scheduled',
    'network-unavailable',
    'network-slow',
    'not-forwarded',
    'storage-unavailable',
    'storage-full',
    'storage-low',
    'powered-off',
    'delete-failing',
  ]).properties,
  /** Set on `context-outdated` if the machine has received the cluster's signed definition, and has not accepted it. */
  refusesDefinition: Type.Optional(Type.Boolean()),
})
export type Condition = Static<typeof Condition>

/** Maximum length of a step's name. */
export const MAX_STEP_NAME = 60

/**
 * The step of a context that has failed first, or that is taking long. Everybody who sees a status sees this, so it has
 * none of the step's output.
 */
export const ContextStep = Type.Object({
  /** Such as `script runcmd`. Absent if the apply has failed outside of any step. */
  name: Type.Optional(Type.String({ maxLength: MAX_STEP_NAME })),
  exitCode: Type.Optional(Type.Integer({ minimum: 0, maximum: 255 })),
  isTimedOut: Type.Optional(Type.Boolean()),
  /** Set for a step that also fails whenever the home or another machine is out of reach, such as a mount. */
  needsCluster: Type.Optional(Type.Boolean()),
  /** Set if the context's text is at fault, so that no retry can succeed. */
  isPermanent: Type.Optional(Type.Boolean()),
})
export type ContextStep = Static<typeof ContextStep>

/** The kinds of causes, most telling first. A status without a cause names a symptom, such as silence. */
export const CAUSE_KINDS = ['refusal', 'failed-step', 'running-step', 'service-down', 'queue-unreadable'] as const

/** What Muster knows to be behind a status. */
export const Cause = Type.Object({
  kind: Type.Enum(CAUSE_KINDS),
  /** The same for everything that has this cause. */
  message: Type.String({ maxLength: MAX_MESSAGE_LENGTH }),
  /** Set if it lasts until somebody changes something. */
  isPermanent: Type.Optional(Type.Boolean()),
  /** The machine whose failed step's output, or failing service's log, administrators can request like a console, even once it is gone. */
  outputOf: Type.Optional(MachineName),
})
export type Cause = Static<typeof Cause>

/** Starts the notice on a head that no job will get a worker until an administrator acts. */
export const NO_WORKERS_NOTICE = 'No worker can start: '

/**
 * A fact about a cluster in one cloud that concerns no single machine.
 * - `credential-rejected`: the cloud does not accept its agent's credential
 * - `workers-blocked`: the cloud gets no more workers, because they cannot work there
 * - `scaling-failed`: the head cannot read its queue. A status shows this as a problem of the head
 * - `refused`: the cloud's owner does not allow what the cluster requests
 * - `volume-failed`: a volume cannot be created, attached or grown, or is lost
 */
export const CloudCondition = Type.Object({
  ...conditionOf(['credential-rejected', 'workers-blocked', 'scaling-failed', 'refused', 'volume-failed']).properties,
  cause: Type.Optional(Cause),
})
export type CloudCondition = Static<typeof CloudCondition>

/** The states of a machine or a cluster. */
export const STATES = [
  'starting',
  'ready',
  'degraded',
  'failed',
  'unreachable',
  'stopped',
  'asleep',
  'draining',
  'deleting',
] as const
export const State = Type.Enum(STATES)
export type State = (typeof STATES)[number]

/** Something that the owner can do about a status. */
export const NextStep = Type.Object({
  /** One sentence. */
  text: Type.String(),
  /** A shell command that does it. */
  command: Type.Optional(Type.String()),
})
export type NextStep = Static<typeof NextStep>

/** The status of a machine or a cluster. */
export const Status = Type.Object({
  state: State,
  /** Why it is in this state, as a lower-case clause without a period. */
  reason: Type.String(),
  since: Timestamp,
  /** Best first. Empty if there is nothing to do. */
  nextSteps: Type.Array(NextStep),
  cause: Type.Optional(Cause),
})
export type Status = Static<typeof Status>

/** A machine's status for the owner of its cloud. The next steps are left out, because they are not hers to take. */
export const BriefStatus = Type.Omit(Status, ['nextSteps', 'cause'])
export type BriefStatus = Static<typeof BriefStatus>

/** Number of machines in each state. States without machines are omitted. */
export const StateCounts = Type.Partial(Type.Record(State, Type.Integer({ minimum: 1 })))
export type StateCounts = Static<typeof StateCounts>

/** A cluster's status in short. The coordinator and the cloud agents are not counted as machines. */
export const StatusSummary = Type.Object({ ...Status.properties, counts: StateCounts })
export type StatusSummary = Static<typeof StatusSummary>
