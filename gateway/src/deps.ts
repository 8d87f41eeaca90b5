import type { GatewayPrograms, GatewaySetup } from '@muster/clouds/cloud/gateway-setup.ts'
import type { GatewayAddresses } from '@muster/clouds/cloud/infrastructure.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { ClientRecord, OwnerClient } from '@muster/protocol/orders/client.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { ScopedLogin } from '@muster/runtime/workstation/shared-login.ts'

/** A processor architecture, as Node names it. */
export type Architecture = 'x64' | 'arm64'

/** Progress. A `step` begins to change something, a `note` reports a result, and a `warning` a failure that is not fatal. */
export interface GatewayEvent {
  readonly type: 'step' | 'note' | 'warning'
  /** May contain untrusted text. */
  readonly message: string
}

/** A gateway to connect to. A `GatewayRecord` is one. */
export interface SshTarget {
  readonly id: string
  readonly addresses?: Omit<GatewayAddresses, 'ports'> & { readonly ports?: GatewaySetup['ports'] | undefined }
  readonly hostKeys: readonly string[]
  /** A private key to use instead of this computer's. */
  readonly identityFile?: string
}

/** One shared login to each gateway. */
export interface GatewayLogins {
  /** Logs in, unless the last login is still open. @throws {GatewayError} gateway-unreachable, gateway-intercepted */
  open(target: SshTarget): Promise<ScopedLogin>
  /** Ends the login to a gateway that has rebooted or was replaced, because it would hang. */
  end(gateway: string): void
}

/** The user's computer. It suffices for reading records and for ssh. */
export interface Computer {
  readonly environment: {
    readonly configFolder: string
    readonly stateFolder: string
    /** For child processes. */
    readonly childEnv: Readonly<Record<string, string>>
    readonly variables: Readonly<Record<string, string | undefined>>
  }
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Without it, each command on a gateway logs in by itself. */
  readonly logins?: GatewayLogins | undefined
}

/** This computer's sign-ins and keys at coordinators. */
export interface Device {
  /** The name of its tokens. */
  readonly name: string
  /** Opens a coordinator that it must be signed in to. */
  open(server: string): Promise<ApiClient>
  /** Returns the stored sign-in, without checking it. */
  findSignIn(server: string): Promise<{ readonly api: ApiClient; readonly expiresAt: string } | undefined>
  /** Stores a token, and links this computer if it is the account's first. */
  signIn(server: string, token: Secret): Promise<ApiClient>
  signOut(server: string): Promise<unknown>
  openClient(api: ApiClient): Promise<OwnerClient>
  /** Lists its keys at one coordinator, or at all. */
  listClients(server?: string): Promise<readonly ClientRecord[]>
  /** Runs `work` after the user has re-authenticated. */
  reauthenticate<T>(server: string, purpose: string, work: (api: ApiClient) => Promise<T>): Promise<T>
}

/** What setting up a gateway needs from its caller. */
export interface GatewayDeps extends Computer {
  readonly random: Random
  readonly device: Device
  /** The version of the executables that `findProgram` returns. */
  readonly version: string
  /** Returns the path of a Linux executable. This may download Node.js. */
  findProgram(name: keyof GatewayPrograms, architecture: Architecture): Promise<string>
  /** The same, as it came with the CLI: the executable, or its delta file. */
  findShipped(name: keyof GatewayPrograms, architecture: Architecture): Promise<string>
  emit(event: GatewayEvent): void
}
