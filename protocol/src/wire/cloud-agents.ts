import { type Static, Type } from 'typebox'
import { AccountId, Login } from './accounts.ts'
import { CloudOffer, CloudUser } from './clouds.ts'
import { SignedAmendment } from './cluster-orders.ts'
import { ClusterId, ClusterLabel, PeerId } from './clusters.ts'
import { idSchema, Timestamp } from './common.ts'
import { PendingQuestion } from './consoles.ts'
import { ClusterDayCosts } from './costs.ts'
import { DeploymentOrder, HandOver, MAX_HAND_OVERS, MachineReport, NeededMachines } from './deployments.ts'
import { EntryNotice } from './entry-notices.ts'
import { MAX_KEYRING_VERSIONS, SealingKey, StatementText } from './keyring.ts'
import { AccessText, HandOver as OwnerHandOver } from './machine-access.ts'
import { MAX_EXCHANGE_WAIT_MS } from './orders.ts'
import { CloudPhase } from './scaling.ts'
import { Audience } from './sharing.ts'
import { ClusterUse } from './usage.ts'

/*
 * A cloud is one account at a provider, and is served by one cloud agent. Its owner makes it known and gets a token, which
 * the agent shows once to enroll. From then on the agent keeps one request open, as machines do.
 */

export const CloudId = idSchema('cld')

/** Questions of people that one answer carries. */
export const MAX_QUESTIONS = 10

/** Most accounts that one cloud is open to. */
export const MAX_CLOUD_USERS = 200

/** Most clusters that one agent serves. */
export const MAX_AGENT_CLUSTERS = 200

/** Amendments in one exchange; others follow when these have become deployments. */
export const MAX_AMENDMENTS = 20

/** Versions of contexts about which an agent is told something. */
export const MAX_NOTICES = 500

/** Days of clusters in one exchange; others follow with the next one. */
export const MAX_TOLD_DAYS = 500

const Words = Type.String({ maxLength: 1000 })
const Address = Type.String({ minLength: 1, maxLength: 256 })

/** Whose credentials an agent has, in the words of its provider. */
export const CloudAccount = Type.Object({ id: Type.String({ maxLength: 255 }), region: Type.Optional(Words) })
export type CloudAccount = Static<typeof CloudAccount>

/** Something that keeps an agent from its work; `code` is one of `CloudError`, or of the agent's alarms. */
export const CloudTrouble = Type.Object({
  code: Type.String({ maxLength: 60 }),
  message: Words,
  hint: Type.Optional(Words),
  since: Timestamp,
})
export type CloudTrouble = Static<typeof CloudTrouble>

/** What an agent tells of its cloud. */
export const CloudReport = Type.Object({
  driver: ClusterLabel,
  /** Name and version. */
  program: Type.String({ maxLength: 100 }),
  /** Drawn at each start of the agent. */
  run: Type.Optional(Type.String({ maxLength: 40 })),
  /** Multiaddrs at which machines and other members reach it. */
  addresses: Type.Array(Address, { maxItems: 8 }),
  account: Type.Optional(CloudAccount),
  trouble: Type.Array(CloudTrouble, { maxItems: 20 }),
  /** Machines of all clusters that may exist. */
  machines: Type.Integer({ minimum: 0 }),
  /** Accounts that may use the cloud beside its owner. */
  users: Type.Optional(Type.Array(CloudUser, { maxItems: MAX_CLOUD_USERS })),
  /** Version of the `CloudAccess` that it follows, 0 before the first. Left out when its settings, or its age, forbid such lists. */
  access: Type.Optional(Type.Integer({ minimum: 0 })),
})
export type CloudReport = Static<typeof CloudReport>

/** `POST /clouds` (Idempotency-Key required). Names are unique for one owner, else 409 `cloud-name-taken`. */
export const NewCloud = Type.Object({ name: ClusterLabel })
export type NewCloud = Static<typeof NewCloud>

/** A cloud as people see it: `GET /clouds`, `GET /clouds/{id}`. */
export const Cloud = Type.Object({
  id: CloudId,
  name: ClusterLabel,
  /** Whose it is, when somebody else lets this account use it: definitions name it `OWNER/NAME`. */
  owner: Type.Optional(Login),
  /** The group with which it is shared; left out when it is shared with the account itself. */
  through: Type.Optional(Audience),
  /** Clusters of the account that may have machines there; for somebody else's cloud, in `GET /clouds/{id}` alone. */
  clusters: Type.Optional(Type.Array(ClusterLabel)),
  createdAt: Timestamp,
  /** Its owner has signed that this account may take it over: the version of that `CloudAccess`. */
  offer: Type.Optional(Type.Integer({ minimum: 1 })),
  /** Its owner has switched it off: nothing new is started there. `PATCH /clouds/{id}` changes it. */
  isEnabled: Type.Boolean(),
  /** Whether an agent has enrolled, and answers now. */
  isEnrolled: Type.Boolean(),
  isOnline: Type.Boolean(),
  seenAt: Type.Optional(Timestamp),
  /** Of the enrolled agent. */
  peer: Type.Optional(PeerId),
  /** To which contexts for its machines are sealed. */
  sealing: Type.Optional(SealingKey),
  /** As told last. Of somebody else's cloud without its account, and `users` has only the one who asks. */
  report: Type.Optional(CloudReport),
})
export type Cloud = Static<typeof Cloud>

export const CloudChange = Type.Object({ isEnabled: Type.Boolean() })
export type CloudChange = Static<typeof CloudChange>

/** Right to enroll an agent, once. `POST /clouds/{id}/token` makes a new one, and ends the agent that was there. */
export const EnrollmentToken = Type.Object({ cloud: Cloud, token: Type.String(), expiresAt: Timestamp })
export type EnrollmentToken = Static<typeof EnrollmentToken>

/** `GET /clouds/{id}/offer`: what the agent offered last; 404 `no-offer` before the first. */
export const StoredOffer = Type.Object({ offer: CloudOffer, offeredAt: Timestamp })
export type StoredOffer = Static<typeof StoredOffer>

/** `POST /clouds/enroll`, with the enrollment token as bearer: the keys of a new agent. */
export const Enrollment = Type.Object({ peer: PeerId, sealing: SealingKey })
export type Enrollment = Static<typeof Enrollment>

/** Its answer. The agent keeps the token, which stands for it from now on. */
export const EnrolledAgent = Type.Object({
  cloudId: CloudId,
  name: ClusterLabel,
  /** Account that the cloud belongs to. */
  owner: AccountId,
  token: Type.String(),
  /** Key that signs definitions and deployments. */
  coordinator: PeerId,
})
export type EnrolledAgent = Static<typeof EnrolledAgent>

/** What an agent tells of one cluster. Machines that are gone are left out. */
export const ClusterReport = Type.Object({
  cluster: ClusterId,
  /** Of the deployment that it follows. */
  revision: Type.Integer({ minimum: 1 }),
  machines: Type.Array(MachineReport, { maxItems: 2000 }),
  /** For services that follow a queue. */
  needed: Type.Optional(Type.Array(NeededMachines, { maxItems: 64 })),
  /** Set in a cloud that is used only while the others have no room for the jobs of the queue. */
  phase: Type.Optional(CloudPhase),
  use: Type.Optional(ClusterUse),
  /** Why nothing happens, or not all. */
  trouble: Type.Optional(Words),
})
export type ClusterReport = Static<typeof ClusterReport>

/** Something that happened to a cluster at a cloud, for people. */
export const AgentEvent = Type.Object({
  /** Counts up for each agent; repeated ones are known by it. */
  number: Type.Integer({ minimum: 1 }),
  cluster: ClusterId,
  at: Timestamp,
  /** `SERVICE-SLOT`, when it is about one machine. */
  machine: Type.Optional(Type.String({ maxLength: 80 })),
  text: Words,
  /** The cloud's own words, or the last lines of a console. */
  details: Type.Optional(Type.String({ maxLength: 8000 })),
  isTrouble: Type.Boolean(),
})
export type AgentEvent = Static<typeof AgentEvent>

/** A version of an account's `Keyring`. */
export const SeenKeyring = Type.Object({
  account: AccountId,
  version: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
})
export type SeenKeyring = Static<typeof SeenKeyring>

/**
 * `POST /clouds/self/exchange` with the agent's token. Like `MachineExchange`: carries news, and is answered when there is
 * something to do or after `waitMs`; a further one ends the first.
 */
export const AgentExchange = Type.Object({
  report: CloudReport,
  /** Left out when it is as before. */
  offer: Type.Optional(CloudOffer),
  /** Those that have changed since the last answer. */
  clusters: Type.Array(ClusterReport, { maxItems: MAX_AGENT_CLUSTERS }),
  /** In order; repeated until an exchange with them was answered. */
  events: Type.Array(AgentEvent, { maxItems: 100 }),
  /** Deployments that it has. */
  holding: Type.Array(Type.Object({ cluster: ClusterId, revision: Type.Integer({ minimum: 1 }) }), {
    maxItems: MAX_AGENT_CLUSTERS,
  }),
  /** Days on which clusters have taken more than was told before. */
  costs: Type.Optional(Type.Array(ClusterDayCosts, { maxItems: MAX_TOLD_DAYS })),
  /** Orders of owners that it follows; they are made deployments, or void. Repeated until an exchange with them was answered. */
  amendments: Type.Optional(Type.Array(SignedAmendment, { maxItems: MAX_AMENDMENTS })),
  /** Machines that agents have given to other clouds; they are made deployments. Repeated as amendments are. */
  handOvers: Type.Optional(
    Type.Array(Type.Object({ cluster: ClusterId, handOver: HandOver }), { maxItems: MAX_HAND_OVERS }),
  ),
  /** Highest version of its `CloudAccess` that it has seen, believed or not. Left out by agents that take none. */
  access: Type.Optional(Type.Integer({ minimum: 0 })),
  /** Account that the cloud belongs to, as far as it knows. Left out with `access`. */
  owner: Type.Optional(AccountId),
  /** Newest versions that it was offered of who may give orders, for the owners of its cloud and of its clusters. */
  keyrings: Type.Optional(Type.Array(SeenKeyring, { maxItems: MAX_AGENT_CLUSTERS })),
  /** As the last answer said. With it, an agent learns at once that its cloud was switched while it was not asking. */
  isEnabled: Type.Optional(Type.Boolean()),
  waitMs: Type.Integer({ minimum: 0, maximum: MAX_EXCHANGE_WAIT_MS }),
})
export type AgentExchange = Static<typeof AgentExchange>

/** What there is to say about a version of a context. */
export const VersionNotice = Type.Object({
  id: Type.String({ maxLength: 40 }),
  version: Type.Integer({ minimum: 1 }),
  ...EntryNotice.properties,
})
export type VersionNotice = Static<typeof VersionNotice>

/** Its answer. */
export const AgentExchangeAnswer = Type.Object({
  isEnabled: Type.Boolean(),
  /** Newer than those that the agent holds. */
  deployments: Type.Array(DeploymentOrder, { maxItems: MAX_AGENT_CLUSTERS }),
  /** Clusters that have ended: the agent has said that nothing of them is left, and forgets them now. */
  ended: Type.Array(ClusterId, { maxItems: MAX_AGENT_CLUSTERS }),
  /** A signed `CloudAccess` above the version that it has seen. */
  access: Type.Optional(AccessText),
  /** The cloud has another owner; repeated until the agent names her. */
  newOwner: Type.Optional(OwnerHandOver),
  /** Signed `Keyring`s above the versions that it has, the oldest of each account first. */
  keyrings: Type.Optional(Type.Array(StatementText, { maxItems: MAX_KEYRING_VERSIONS })),
  /** About contexts that machines have here, for their consoles. No answer comes earlier for it. */
  notices: Type.Optional(Type.Array(VersionNotice, { maxItems: MAX_NOTICES })),
  /** Of people who wait; given again until they are answered. */
  questions: Type.Optional(Type.Array(PendingQuestion, { maxItems: MAX_QUESTIONS })),
  /** The disk of the coordinator is full: it has kept no events and no offer, and wants all news again later. */
  isFull: Type.Optional(Type.Boolean()),
  /** `run` of the request before this one. When it is foreign again and again, two agents use one key. */
  formerRun: Type.Optional(Type.String({ maxLength: 40 })),
})
export type AgentExchangeAnswer = Static<typeof AgentExchangeAnswer>
