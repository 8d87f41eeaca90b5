import { type Static, Type } from 'typebox'
import { ClusterId, ClusterLabel, ClusterSlot, PeerId } from './clusters.ts'
import { idSchema, MAX_MESSAGE_LENGTH, MAX_REASON_LENGTH, Timestamp } from './common.ts'
import { SealedText } from './orders.ts'
import { CloudPhase, Reasons } from './scaling.ts'

/*
 * A deployment says how many machines of which kind a cluster has in each cloud. Every change makes its next revision. The
 * coordinator signs it and hands it to the agents of the clouds, which make it true and go on doing so by themselves.
 */

const Count = Type.Integer({ minimum: 0, maximum: 100_000 })
const CloudText = Type.String({ minLength: 1, maxLength: 255 })
const Revision = Type.Integer({ minimum: 1 })

/** Machines of one service in one cloud, as they were shown in the plan. */
export const DeployedMachines = Type.Object({
  service: ClusterLabel,
  /** Name of the cloud in the definition. */
  cloud: ClusterLabel,
  count: Count,
  /** Ids of flavor and image at the cloud. */
  flavor: CloudText,
  image: CloudText,
  /**
   * Revision in which the one machine of a service has left this cloud. It starts nowhere else before the agent here
   * has said that nothing of it is left.
   */
  leftIn: Type.Optional(Revision),
  /** The owner has said so in its place: what is found here all the same ends at once. */
  isLost: Type.Optional(Type.Boolean()),
})
export type DeployedMachines = Static<typeof DeployedMachines>

/**
 * Machines that take no new work, finish what runs, and stay until they are resumed, or until fewer are wanted. They count
 * as machines of their service. A slot names one machine in one generation: what replaces it after it is gone works again.
 */
export const DrainedMachines = Type.Array(ClusterSlot, { maxItems: 4096 })
export type DrainedMachines = Static<typeof DrainedMachines>

/**
 * `PUT /clusters/{id}/deployment`: replaces what was wished for. Other definitions are published first.
 *
 * `after` is the revision that was seen, 0 before the first (409 `deployment-changed`).
 */
export const NewDeployment = Type.Object({
  after: Type.Integer({ minimum: 0 }),
  /** Definition version to deploy. Default: the newest one that the owner has saved or deployed, never an editor's. */
  definitionVersion: Type.Optional(Type.Integer({ minimum: 1, maximum: 2_147_483_647 })),
  machines: Type.Array(DeployedMachines, { maxItems: 4096 }),
  /** Left out: as before. */
  drained: Type.Optional(DrainedMachines),
  /** A `ContextBundle`, sealed to the agents. Left out: the last one stays. */
  bundle: Type.Optional(SealedText),
})
export type NewDeployment = Static<typeof NewDeployment>

/** The one machine of a service, which its owner knows to be gone for good. */
export const ReplacedMachine = Type.Object({
  service: ClusterLabel,
  /** Where the next one starts. Left out: where it waits for its turn, else in another cloud. */
  cloud: Type.Optional(ClusterLabel),
})
export type ReplacedMachine = Static<typeof ReplacedMachine>

/**
 * Names of clouds that workers which follow a queue leave: none is started there, and those that run end after their jobs,
 * once others can take over. What the cluster has once stays.
 */
export const LeavingClouds = Type.Array(ClusterLabel, { maxItems: 64 })
export type LeavingClouds = Static<typeof LeavingClouds>

/**
 * Name of the cloud that workers of a queue were moved to: new ones start there, and elsewhere only when it takes no more. A change
 * that names the leaving clouds replaces this one, too.
 */
export const DestinationCloud = ClusterLabel

/** `PATCH /clusters/{id}/deployment`: changes what it names, and leaves all else as it was deployed. */
export const DeploymentChange = Type.Object({
  after: Type.Integer({ minimum: 1 }),
  /** Replaces which machines are drained. */
  drained: Type.Optional(DrainedMachines),
  /** Whether no machine is started; those that run stay, and leave when they are idle. */
  isPaused: Type.Optional(Type.Boolean()),
  replaced: Type.Optional(ReplacedMachine),
  leaving: Type.Optional(LeavingClouds),
  destination: Type.Optional(DestinationCloud),
})
export type DeploymentChange = Static<typeof DeploymentChange>

/** The word of an agent that the one machine of a service is in another cloud, and that none is left in its own. */
export const Failover = Type.Object({
  /** The agent. */
  by: PeerId,
  service: ClusterLabel,
  /** Where the machine is from now on. */
  cloud: ClusterLabel,
  /** Above that of the last machine; those after it have higher ones. */
  generation: ClusterSlot.properties.generation,
  /** See `mesh/src/trust/hand-over.ts`. */
  signature: Type.String({ pattern: '^[A-Za-z0-9_-]{86}$', description: '64 bytes as base64url' }),
})
export type Failover = Static<typeof Failover>

/** Hand-overs of one cluster since its last deployment; after as many, agents wait for the next one. */
export const MAX_FAILOVERS = 64

/** Longest signed deployment. */
export const MAX_DEPLOYMENT_CHARS = 1_500_000

/** A deployment on its way to an agent. */
export const DeploymentRequest = Type.Object({
  cluster: ClusterId,
  revision: Revision,
  /** Compact JWS of the coordinator: see `mesh/src/trust/deployment.ts`. */
  order: Type.String({ maxLength: MAX_DEPLOYMENT_CHARS }),
  /** Compact JWS of the definition. */
  definition: Type.String({ maxLength: 300_000 }),
  /** The whole definition as JSON; its hash is in the signed one. */
  document: Type.String({ maxLength: 1_000_000 }),
  bundle: Type.Optional(SealedText),
})
export type DeploymentRequest = Static<typeof DeploymentRequest>

/** Contexts and secrets of a cluster, which only its agents and its owner's clients open. */
export const ContextBundle = Type.Object({
  cluster: ClusterId,
  /** Opened, if they were sealed; one for each `context` of the definition's services. */
  contexts: Type.Array(
    Type.Object({
      /** As the service names it: `NAME` or `NAME@VERSION`, with `OWNER/` before it when it is somebody else's. */
      reference: Type.String({ maxLength: 160 }),
      id: Type.Optional(Type.String({ maxLength: 40 })),
      name: Type.String({ maxLength: 100 }),
      version: Type.Integer({ minimum: 1 }),
      text: Type.String({ maxLength: 1_048_576 }),
    }),
    { maxItems: 64 },
  ),
  /** 32 random bytes as base64url, drawn at the first deployment: every `{{cluster.secret.NAME}}` is derived from it. */
  seed: Type.String({ pattern: '^[A-Za-z0-9_-]{43}$', description: '32 bytes as base64url' }),
})
export type ContextBundle = Static<typeof ContextBundle>

/** Phases of a place, see `cloud-agent/src/places/place.ts`. */
export const MachinePhase = Type.Union([
  Type.Literal('pending'),
  Type.Literal('requested'),
  Type.Literal('ambiguous'),
  Type.Literal('booting'),
  Type.Literal('joined'),
  Type.Literal('draining'),
  Type.Literal('deleting'),
])
export type MachinePhase = Static<typeof MachinePhase>

/** `draining` it finishes what runs · `drained` nothing runs there any more */
export const Maintenance = Type.Union([Type.Literal('draining'), Type.Literal('drained')])
export type Maintenance = Static<typeof Maintenance>

/** One machine of a cluster, as its agent tells it. */
export const MachineReport = Type.Object({
  service: ClusterLabel,
  slot: Count,
  generation: Count,
  /** A machine that is `draining` here ends afterwards. */
  phase: MachinePhase,
  /** Set while its owner has it drained, to stay. */
  maintenance: Type.Optional(Maintenance),
  since: Timestamp,
  /** The cloud's id. */
  instance: Type.Optional(CloudText),
  /** Inside the cloud first; then those that are reached from outside. */
  addresses: Type.Array(Type.String({ maxLength: 100 }), { maxItems: 8 }),
  peer: Type.Optional(PeerId),
  /** What its context has come to, once it has told. */
  context: Type.Optional(
    Type.Object({
      /** Left out by older agents. */
      id: Type.Optional(Type.String({ maxLength: 40 })),
      name: Type.String({ maxLength: 100 }),
      version: Type.Integer({ minimum: 1 }),
      state: Type.Union([Type.Literal('applying'), Type.Literal('configured'), Type.Literal('failed')]),
    }),
  ),
  /** Why it waits or has to go, in words. */
  reason: Type.Optional(Type.String({ maxLength: MAX_MESSAGE_LENGTH })),
})
export type MachineReport = Static<typeof MachineReport>

/** Machines that the queue of a cluster needs in one cloud, in place of the number in the deployment. */
export const NeededMachines = Type.Object({
  service: ClusterLabel,
  count: Count,
  why: Reasons,
  /** Why the agent starts none of them now: a pause or the budget. The head names it only once it asks for more. */
  blockedReason: Type.Optional(Type.String({ maxLength: MAX_REASON_LENGTH })),
})
export type NeededMachines = Static<typeof NeededMachines>

/** `waiting` machines may still run · `gone` the agent has said that nothing is left · `written-off` nobody waits for it */
export const CloudEnding = Type.Union([Type.Literal('waiting'), Type.Literal('gone'), Type.Literal('written-off')])
export type CloudEnding = Static<typeof CloudEnding>

/** One cloud of a deployment, as its agent told it last. */
export const DeployedCloud = Type.Object({
  name: ClusterLabel,
  /** Undefined when its agent is not known here. */
  cloudId: Type.Optional(idSchema('cld')),
  isOnline: Type.Boolean(),
  /** When its agent was heard last. */
  seenAt: Type.Optional(Timestamp),
  /** That its agent follows; lower than the deployment's while it has not heard of it. */
  revision: Type.Optional(Revision),
  machines: Type.Array(MachineReport),
  /** For services that follow a queue. */
  needed: Type.Optional(Type.Array(NeededMachines)),
  /** Set in a cloud that is used only while the others have no room for the jobs of the queue. */
  phase: Type.Optional(CloudPhase),
  problem: Type.Optional(Type.String()),
  /** When nothing of the cluster is to be left there: how far that is. */
  ending: Type.Optional(CloudEnding),
})
export type DeployedCloud = Static<typeof DeployedCloud>

/**
 * `GET /clusters/{id}/deployment`; 404 `not-deployed` before the first. `ending` after `DELETE`, until every agent has said
 * that nothing is left; then the cluster itself may be deleted.
 */
export const Deployment = Type.Object({
  revision: Revision,
  state: Type.Union([Type.Literal('running'), Type.Literal('ending'), Type.Literal('ended')]),
  definitionVersion: Type.Integer({ minimum: 1 }),
  changedAt: Timestamp,
  machines: Type.Array(DeployedMachines),
  /** Without those that are gone. */
  drained: Type.Optional(DrainedMachines),
  /** No machine is started, by the wish of its owner. */
  isPaused: Type.Optional(Type.Boolean()),
  leaving: Type.Optional(LeavingClouds),
  destination: Type.Optional(DestinationCloud),
  clouds: Type.Array(DeployedCloud),
  /** As it was sealed last: the owner's clients open it to change a context without drawing new secrets. */
  bundle: Type.Optional(SealedText),
})
export type Deployment = Static<typeof Deployment>

/** `GET /clusters/{id}/log?after=N`: what its agents have told, oldest first. */
export const ClusterLogEntry = Type.Object({
  number: Type.Integer({ minimum: 1 }),
  at: Timestamp,
  cloud: Type.String(),
  machine: Type.Optional(Type.String()),
  text: Type.String(),
  details: Type.Optional(Type.String()),
  isProblem: Type.Boolean(),
})
export type ClusterLogEntry = Static<typeof ClusterLogEntry>
