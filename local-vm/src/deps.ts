import type { Host } from '@muster/clouds/hypervisors/hypervisor.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'

/** Progress. A `step` begins a part of `runVm`, and the `note`s after it give details. */
export type VmEvent =
  | { readonly type: 'step' | 'note' | 'warning'; readonly message: string }
  /** `runVm` is about to throw. The message says what is left. */
  | { readonly type: 'failure'; readonly message: string; readonly step: string }

/** The user's computer. */
export interface VmEnvironment extends Pick<Host, 'platform' | 'childEnv' | 'variables'> {
  readonly home: string
  readonly hostname: string
  readonly workingFolder: string
  readonly configFolder: string
  readonly stateFolder: string
  /** The arguments that start the CLI, which runs the background processes. */
  readonly command: readonly string[]
}

/** What this package needs from its caller. */
export interface VmDeps {
  readonly environment: VmEnvironment
  readonly clock: Clock
  readonly random: Random
  readonly signal: AbortSignal
  readonly version: string
  /** Creates an API client, which is anonymous unless a token is given. */
  connect(server: string, token?: Secret): ApiClient
  /** Opens a coordinator that the user must be signed in to. */
  openServer(server: string): Promise<ApiClient>
  findDefaultServer(): Promise<string | undefined>
  /** Returns the path of the agent that came with the CLI. @throws {CodedError} there is none */
  findProgram(name: 'muster-agent', architecture: Host['architecture']): Promise<string>
  emit(event: VmEvent): void
}
