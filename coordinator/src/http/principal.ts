import type { Scope } from '@muster/protocol/wire/accounts.ts'
import type { Asker } from '../access.ts'
import type { EnrolledCloud, StoredCloud } from '../store/clouds.ts'
import type { StoredMachine } from '../store/machines.ts'
import type { StoredPairing } from '../store/pairings.ts'

/** A person, through the browser or a token. */
export interface AccountPrincipal extends Asker {
  readonly kind: 'session' | 'token'
  readonly login: string
  readonly accountCreatedAt: number
  readonly isOperator: boolean
  readonly scopes: readonly Scope[]
  readonly expiresAt: number
  /** Hash of the session's token, or id of the API token. */
  readonly credential: string
}

/** Who is asking. */
export type Principal =
  | AccountPrincipal
  | { readonly kind: 'machine'; readonly machine: StoredMachine }
  | { readonly kind: 'agent'; readonly pairing: StoredPairing }
  /** The agent of a cloud. */
  | { readonly kind: 'cloud'; readonly cloud: EnrolledCloud }
  /** Somebody who may enroll one. */
  | { readonly kind: 'enrollment'; readonly cloud: StoredCloud }

declare module 'fastify' {
  interface FastifyInstance {
    /** Writes down what the clock has ended and deletes what is no longer needed. */
    sweep(): Promise<void>
  }
  interface FastifyRequest {
    /** Set by the route's guard; null where nobody is asked. */
    principal: Principal | null
    /** Scheme, host and port under which people reach this coordinator. */
    publicOrigin(): string
  }
}
