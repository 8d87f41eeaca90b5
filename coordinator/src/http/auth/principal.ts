import type { Scope } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Caller } from '../../access.ts'
import type { EnrolledCloud, StoredCloud } from '../../store/clouds/clouds.ts'
import type { StoredMachine } from '../../store/machines/machines.ts'
import type { StoredPairing } from '../../store/machines/pairings.ts'

/** A user, authenticated by session or API token. */
export interface AccountPrincipal extends Caller {
  readonly kind: 'session' | 'token'
  readonly login: string
  readonly accountCreatedAt: number
  readonly isOperator: boolean
  readonly scopes: readonly Scope[]
  readonly expiresAt: number
  /** Hash of the session's token, or id of the API token. */
  readonly credential: string
}

/** The authenticated caller. */
export type Principal =
  | AccountPrincipal
  | { readonly kind: 'machine'; readonly machine: StoredMachine }
  | { readonly kind: 'agent'; readonly pairing: StoredPairing }
  /** The agent of a cloud. */
  | { readonly kind: 'cloud'; readonly cloud: EnrolledCloud }
  /** The bearer of an enrollment token. */
  | { readonly kind: 'enrollment'; readonly cloud: StoredCloud }

declare module 'fastify' {
  interface FastifyInstance {
    /** Applies expirations and deletes data that is no longer needed. */
    sweep(): Promise<void>
  }
  interface FastifyRequest {
    /** Set by the route's guard; null on unauthenticated routes. */
    principal: Principal | null
    /** The coordinator's public scheme, host and port. */
    publicOrigin(): string
    /** See `AppOptions.tlsPin`. */
    hasOwnTls: boolean
  }
}
