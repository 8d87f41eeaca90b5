import type { GatewayLogins } from '@muster/gateway/deps.ts'
import type { Fetch } from '@muster/protocol/api/requester.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import type { Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'

/** Shared dependencies of all commands. */
export interface CliDeps {
  readonly environment: Environment
  readonly terminal: Terminal
  readonly fetch: Fetch
  readonly logins?: GatewayLogins
  /** Gets a token in place of one that the coordinator has rejected, if this computer has a way to. */
  readonly replaceRejectedToken?: (deps: CliDeps, server: string, rejected: string) => Promise<string | undefined>
  readonly clock: Clock
  readonly random: Random
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal
  /** --server */
  readonly server: string | undefined
}
