import { type Static, Type } from 'typebox'
import { ClusterId, ClusterLabel, ClusterSlot } from './clusters.ts'
import { idSchema, Timestamp } from './common.ts'
import { SealingKey, StatementText } from './keyring.ts'

/*
 * The last lines of a machine's console, as its cloud gives them. They may hold secrets, so the coordinator passes on a
 * question that a client of the cluster's owner has signed, and an answer that is sealed to that client.
 */

/** Longest console that is shown; of a longer one, the end. */
export const MAX_CONSOLE_CHARS = 64_000
/** Longest time for which a question may be valid, by the clock of who asks. */
export const MAX_QUESTION_LIFE_MS = 60_000

/** What a client asks the agent of a cloud (purpose `console`). */
export const ConsoleQuestion = Type.Object({
  cluster: ClusterId,
  machine: ClusterSlot,
  /** To which the answer is sealed. */
  sealing: SealingKey,
  expiresAt: Timestamp,
})
export type ConsoleQuestion = Static<typeof ConsoleQuestion>

/**
 * Why there is nothing to show.
 *
 * `unknown-client` the agent does not know the signer as a client of the owner · `expired` · `machine-gone` it is gone,
 * or never was · `not-created` the cloud has not made it yet · `no-consoles` this kind of cloud does not give them ·
 * `console-empty` · `cloud-silent` the cloud does not answer
 */
export const ConsoleRefusal = Type.Union([
  Type.Literal('unknown-client'),
  Type.Literal('expired'),
  Type.Literal('machine-gone'),
  Type.Literal('not-created'),
  Type.Literal('no-consoles'),
  Type.Literal('console-empty'),
  Type.Literal('cloud-silent'),
])
export type ConsoleRefusal = Static<typeof ConsoleRefusal>

/** The answer, sealed. */
export const ConsoleAnswer = Type.Union([
  Type.Object({ type: Type.Literal('console'), text: Type.String({ maxLength: MAX_CONSOLE_CHARS }) }),
  Type.Object({
    type: Type.Literal('refused'),
    code: ConsoleRefusal,
    message: Type.String({ maxLength: 1000 }),
    hint: Type.Optional(Type.String({ maxLength: 1000 })),
  }),
])
export type ConsoleAnswer = Static<typeof ConsoleAnswer>

/**
 * `POST /clusters/{id}/console`: answered when the agent of that cloud has answered; 503 `agent-silent` after ten
 * seconds.
 */
export const ConsoleRequest = Type.Object({
  /** Name of the cloud in the definition. */
  cloud: ClusterLabel,
  /** A signed `ConsoleQuestion`. */
  question: StatementText,
})
export type ConsoleRequest = Static<typeof ConsoleRequest>

/** A sealed `ConsoleAnswer`: `POST /clouds/self/questions/{id}` with the agent's token, and the answer to the client. */
export const SealedConsole = Type.Object({
  answer: Type.String({ pattern: '^[A-Za-z0-9_-]+$', maxLength: 300_000, description: 'base64url' }),
})
export type SealedConsole = Static<typeof SealedConsole>

/** A question on its way to an agent. */
export const PendingQuestion = Type.Object({ id: idSchema('req'), question: StatementText })
export type PendingQuestion = Static<typeof PendingQuestion>
