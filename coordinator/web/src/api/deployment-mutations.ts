import type { BundleContents } from '@muster/clusters/deploy/context-bundle.ts'
import { type DeploymentDraft, startDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { drainMachines } from '@muster/clusters/operations/drain-machines.ts'
import { planMigration } from '@muster/clusters/operations/move-workers.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import type { Owner } from '../orders/owner-query.ts'
import { api } from './api.ts'
import { cacheDeployment } from './deployment-queries.ts'

/** A plan that the user has approved. */
interface ApprovedDeployment {
  readonly draft: DeploymentDraft
  /** Undefined keeps the previously sealed contexts and secrets. */
  readonly contents: BundleContents | undefined
  readonly owner: Owner
}

/** Sends a deployment to the agents. Fails with `deployment-changed` if someone else changed it first. */
export function useStartDeployment() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ draft, contents, owner }: ApprovedDeployment) => {
      const clients = owner.client.keyring().clients.map(({ sealing }) => sealing)
      return startDeployment(api, draft, { contents, clients }, {})
    },
    // The mutation's variables contain plain-text contexts.
    gcTime: 0,
    onSuccess: ({ cluster, deployment }) => {
      cacheDeployment(client, cluster.id, deployment)
      // Not awaited, because the approved plan would be recomputed in the meantime.
      void client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}

/**
 * Drains or resumes a machine.
 *
 * @param machine - `SERVICE-SLOT@CLOUD`
 */
export function useDrainMachine(clusterId: string, machine: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isDrained: boolean) => drainMachines(api, clusterId, { machines: [machine], isDrained }, {}),
    onSuccess: (deployment) => cacheDeployment(client, clusterId, deployment),
  })
}

/** Pauses or resumes machine launches for a cluster. */
export function usePauseCluster(clusterId: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isPaused: boolean) => reviseDeployment(api, clusterId, () => ({ isPaused }), {}),
    onSuccess: (deployment) => cacheDeployment(client, clusterId, deployment),
  })
}

/** Forces the replacement of a singleton machine that the owner knows is permanently gone. */
export function useReplaceMachine(clusterId: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (service: string) => reviseDeployment(api, clusterId, () => ({ replaced: { service } }), {}),
    onSuccess: (deployment) => cacheDeployment(client, clusterId, deployment),
  })
}

/**
 * Moves queue-driven workers out of a cloud, or allows them to return.
 *
 * @param cloud - the cloud's name in the definition
 */
export function useLeaveCloud(clusterId: string, definition: ClusterDefinition, cloud: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isLeaving: boolean) =>
      reviseDeployment(
        api,
        clusterId,
        ({ leaving = [] }) =>
          isLeaving
            ? planMigration(definition, leaving, { from: cloud, to: undefined })
            : { leaving: leaving.filter((name) => name !== cloud) },
        {},
      ),
    onSuccess: (deployment) => cacheDeployment(client, clusterId, deployment),
  })
}
