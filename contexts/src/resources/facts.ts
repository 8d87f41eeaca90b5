import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'

/**
 * Inputs of a plan besides the context: read once by the agent and passed in, so that planning stays pure.
 */
export interface InstanceFacts {
  readonly hostname: string
  /** Fully qualified name; equals `hostname` when the machine has no domain. */
  readonly fqdn: string
  readonly cpus: number
  readonly memoryMiB: number
  /** As `uname -m` prints it. */
  readonly architecture: string
  /** The `flags` of an x86 processor in /proc/cpuinfo. Undefined if unknown. */
  readonly cpuFlags?: readonly string[]
  /** `ID` and `VERSION_ID` of os-release, empty when unknown. `like` is its `ID_LIKE`, if it has one. */
  readonly os: {
    readonly id: string
    readonly version: string
    readonly name: string
    readonly like?: readonly string[]
  }
  /** The machine's source address for outbound traffic, if any. */
  readonly address: string | undefined
  /** Names of the machine's accounts. Undefined if unknown. */
  readonly accounts?: readonly string[]
  /** From the machine's cloud-init. @default the usual one of its distribution */
  readonly defaultAccount?: DefaultAccount
  /** Whether the kernel lets the machine mount no autofs, as in an unprivileged container. @default false */
  readonly lacksAutofs?: boolean
  /** Whether a drop-in cannot set sshd's `PasswordAuthentication`. @default false */
  readonly ignoresSshdDropIns?: boolean
  /** Names of the packages that the context has asked for so far. The planner sets it. @default none */
  readonly plannedPackages?: readonly string[]
  /** What the machine's cluster sets up on it. The planner copies it from the `PlaceholderSource`. */
  readonly cluster?: MachineSetup
  /** Metadata of this instance from its cloud or hypervisor. */
  readonly metadata: InstanceMetadata
  /** The variables of Jinja templates: documents in the format of cloud-init's `instance-data.json`. The first with a value wins. */
  readonly instanceData?: readonly unknown[]
}

/** Instance metadata from the cloud or hypervisor. Any field may be missing. */
export interface InstanceMetadata {
  readonly instanceId?: string
  readonly localHostname?: string
  /** The address at which the cloud makes the machine reachable from outside, if it has one. */
  readonly publicAddress?: string
  /** OpenSSH public keys, one line each, unchecked. */
  readonly publicKeys: readonly string[]
}

/** The account that a cloud-config calls `default`, with cloud-init's names for its settings. */
export interface DefaultAccount {
  readonly name: string
  readonly gecos?: string | undefined
  /** Separated by commas. */
  readonly groups: string
  readonly sudo?: string | undefined
  readonly shell?: string | undefined
}
