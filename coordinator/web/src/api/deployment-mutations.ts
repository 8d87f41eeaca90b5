import { type DeploymentDraft, startDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import type { BundleContents } from '@muster/clusters/deploy/parcel.ts'
import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { drainMachines } from '@muster/clusters/operations/drain-machines.ts'
import { planMigration } from '@muster/clusters/operations/move-workers.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import type { Owner } from '../orders/owner-query.ts'
import { api } from './api.ts'
import { deploymentQuery } from './deployment-queries.ts'

/** A plan that was agreed to. */
interface AgreedDeployment {
  readonly draft: DeploymentDraft
  /** Undefined: contexts and secrets stay as they were sealed last. */
  readonly contents: BundleContents | undefined
  readonly owner: Owner
}

/** Hands a deployment to the agents; code `deployment-changed` when somebody else was faster. */
export function useStartDeployment() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ draft, contents, owner }: AgreedDeployment) => {
      const clients = owner.client.keyring().clients.map(({ sealing }) => sealing)
      return startDeployment(api, draft, { contents, clients }, {})
    },
    // Its variables hold contexts as plain text.
    gcTime: 0,
    onSuccess: ({ cluster, deployment }) => {
      client.setQueryData(deploymentQuery(cluster.id).queryKey, deployment)
      // Not waited for: the plan that was agreed to would be made anew meanwhile.
      void client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}

/** Gives a machine no new work, or work again. @param machine - `SERVICE-SLOT@CLOUD` */
export function useDrainMachine(clusterId: string, machine: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isDrained: boolean) => drainMachines(api, clusterId, { machines: [machine], isDrained }, {}),
    onSuccess: (deployment) => client.setQueryData(deploymentQuery(clusterId).queryKey, deployment),
  })
}

/** Stops the start of machines for a cluster, or allows it again. */
export function usePauseCluster(clusterId: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (isPaused: boolean) => reviseDeployment(api, clusterId, () => ({ isPaused }), {}),
    onSuccess: (deployment) => client.setQueryData(deploymentQuery(clusterId).queryKey, deployment),
  })
}

/** Replaces the one machine of a service, which its owner knows to be gone for good. */
export function useReplaceMachine(clusterId: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (service: string) => reviseDeployment(api, clusterId, () => ({ replaced: { service } }), {}),
    onSuccess: (deployment) => client.setQueryData(deploymentQuery(clusterId).queryKey, deployment),
  })
}

/** Has workers of a queue leave a cloud, or come back. @param cloud - its name in the definition */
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
    onSuccess: (deployment) => client.setQueryData(deploymentQuery(clusterId).queryKey, deployment),
  })
}
