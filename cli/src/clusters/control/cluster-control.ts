import type { ChangedUsers } from '@muster/clusters/deploy/change-users.ts'
import type { DeploymentInput } from '@muster/clusters/deploy/deploy-cluster.ts'
import type { VerifiedCluster } from '@muster/clusters/deploy/read-cluster.ts'
import type { DeploymentPatch } from '@muster/clusters/deploy/revise-deployment.ts'
import type { DeploymentStep } from '@muster/clusters/planning/deployment-steps.ts'
import type { NetworkStatus } from '@muster/clusters/status/network-status.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Cluster, ClusterDefinition, ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import type { CloudDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import type { Roster } from '@muster/protocol/wire/clusters/users.ts'
import type { Origin } from '@muster/protocol/wire/contexts/contexts.ts'
import type { ContextNotice } from '@muster/protocol/wire/contexts/market.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { DataFlags } from '../confirm-data-loss.ts'
import type { DeploymentSource } from '../watch-deployment.ts'

/**
 * Reads and changes one cluster, either through the coordinator or, with `--via`, directly at one of its cloud agents.
 * Commands get an instance from `withClusterControl` and do not need to know which path it uses.
 */
export interface ClusterControl extends DeploymentSource {
  readonly cluster: KnownCluster
  /** Whether `resize` can deploy a changed definition. A cloud agent can only change the counts of scalable services. */
  readonly canRedeploy: boolean
  /** Like `deployment`, but returns undefined if the cluster has never been deployed. */
  findDeployment(): Promise<Deployment | undefined>
  /** Returns the last deployment and the definition that it uses, which may be older than the latest saved one. */
  deployed(): Promise<{ readonly definition: ClusterDefinition; readonly deployment: Deployment }>
  /** Returns the state of the cluster's network. */
  network(): Promise<NetworkStatus>
  /** Returns the signed statements that the cluster runs on, and the client that has verified them. */
  verified(): Promise<Pick<VerifiedCluster, 'name' | 'active' | 'deployment'> & { readonly client: OwnerClient }>
  /** The Muster login of whoever runs the command. Only the coordinator knows it. */
  login(): Promise<string | undefined>
  /** Signs a new roster. @param change - gets the verified one; may be called again after a concurrent change */
  changeUsers(change: (roster: Roster | undefined) => Roster): Promise<ChangedUsers>
  /** Returns everything that `cluster show` prints besides the cluster itself. */
  describe(): Promise<ClusterDetails>
  /** Returns the current overview. With `--via`, it lacks the user's name and the price of the cluster at full size. */
  overview(): Promise<ClusterOverview>
  /** Returns the daily costs and the budget in force. @param since - a date in UTC */
  costs(since: string): Promise<{
    readonly budget: ClusterDefinition['budget']
    readonly days: readonly CloudDayCosts[]
  }>
  /** Returns a machine's recent console output. @param machine - as `findMachine` accepts it */
  console(machine: string): Promise<string>
  /**
   * Patches the running deployment: drains, pauses, replaces or migrates machines.
   *
   * @param patch - computes the change from the current deployment; may be called again after a concurrent change
   */
  revise(patch: (current: Deployment) => DeploymentPatch): Promise<Deployment>
  /** Changes machine counts, and prints the planned steps, the progress and the result. */
  resize(request: ResizeRequest, options: ResizeOptions): Promise<ExitCode>
  /**
   * Starts terminating all machines.
   *
   * @param forgottenClouds - clouds whose agents are not waited for
   * @param deleteData - the stateful machines to delete; the others are only stopped
   */
  terminate(forgottenClouds: readonly string[], deleteData: ClusterSlot[]): Promise<void>
  /** Deletes the stored definition. Absent with `--via`, because only the coordinator stores it. */
  deleteDefinition?(): Promise<void>
}

/** A cluster. Cloud agents do not know its timestamps. */
export type KnownCluster = Omit<Cluster, 'createdAt' | 'updatedAt'> & Partial<Cluster>

/** A cluster's deployment and market status. Only the coordinator knows `origin` and `notices`. */
export interface ClusterDetails {
  /** The signed definition that the cluster runs on, which may be older than the latest saved one. */
  readonly deployed?: Pick<Cluster, 'version' | 'definition'> | undefined
  /** Whether the signed deployment lets `endsAt` destroy disks. Undefined if there is no verified one. */
  readonly deleteDataAtEnd?: boolean | undefined
  /** The cluster's user who runs this command, if that is known. */
  readonly user?: string | undefined
  readonly deployment: Deployment | undefined
  /** Undefined if only the definition is shared with the user. */
  readonly status: ClusterStatus | undefined
  readonly origin?: Origin | undefined
  readonly notices?: readonly ContextNotice[]
}

/** The new machine counts. `definition` and `on` take effect only if `canRedeploy` is true. */
export type ResizeRequest = Omit<DeploymentInput, 'name'>

/** How `resize` interacts with the user. */
export interface ResizeOptions extends DataFlags {
  /** Whether to wait until all machines are ready. */
  readonly isWaiting: boolean
  /** Lines to print after the planned steps. */
  readonly notes: readonly string[]
  /** Returns the confirmation prompt for a redeploy with these steps, or undefined to skip it. */
  promptFor(steps: readonly DeploymentStep[]): string | undefined
}
