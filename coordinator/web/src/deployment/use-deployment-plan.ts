import {
  type DeploymentDraft,
  draftDeployment,
  findDeployment,
  keepsContents,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import { deployedDefinition } from '@muster/clusters/deploy/deployed-definition.ts'
import { type BundleContents, openBundle, packBundle } from '@muster/clusters/deploy/parcel.ts'
import { changesNothing } from '@muster/clusters/planning/deployment-steps.ts'
import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import type { ContextVersion } from '@muster/protocol/wire/contexts.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Value } from 'typebox/value'
import { api } from '../api/api.ts'
import { browserRandom } from '../api/browser-random.ts'
import { useOwner } from '../orders/owner-query.ts'
import { textOnceOpened } from '../sealing/opened-texts.ts'

/** What a plan is made for. */
export interface PlanInput {
  /** Clouds instead of those of the definition. */
  readonly on: readonly string[] | undefined
  readonly counts: readonly CountOverride[]
}

/** Plans a deployment, and plans anew when something changes at a cloud meanwhile. */
export function useDraft(cluster: Cluster, { on, counts }: PlanInput) {
  const { id, name, definition } = cluster
  return useQuery({
    queryKey: ['clouds', 'draft', name, definition, on, counts],
    queryFn: async ({ signal }) => {
      // Scaling starts from the deployed version, not from one that was only saved.
      const deployment = counts.length === 0 ? undefined : await findDeployment(api, id, { signal })
      const base = (await deployedDefinition(api, cluster, deployment, { signal })) ?? definition
      return await draftDeployment(api, { name, definition: base, on, counts }, { signal, now: Date.now() })
    },
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
  })
}

/** Whether the cluster runs as the draft says, so that there is nothing to do. */
export function isAsPlanned({ present, definition, deployment, steps }: DeploymentDraft): boolean {
  const isDeployed = deployment?.state === 'running' && deployment.definitionVersion === present?.version
  return isDeployed && changesNothing(steps) && Value.Equal(present?.definition, definition)
}

/** What the agents get with a deployment, beside the plan. */
export interface PackedContents {
  /** Undefined: what was sealed last stays. */
  readonly contents: BundleContents | undefined
}

/**
 * Collects the contexts of a cluster, while its owner reads the plan.
 *
 * @param hasNewSecrets - those that the cluster has cannot be opened here
 * @returns also the sealed version whose passphrase is waited for
 */
export function useContents(draft: DeploymentDraft | undefined, hasNewSecrets: boolean) {
  const { data: owner } = useOwner()
  const [sealed, setSealed] = useState<ContextVersion>()
  const query = useQuery({
    queryKey: ['deployment-contents', draft?.name, draft?.definition, draft?.deployment?.revision, hasNewSecrets],
    queryFn: async ({ signal }): Promise<PackedContents> => {
      if (draft === undefined || owner === undefined)
        throw new Error('contexts requested before the plan and the browser keys were loaded')
      const { definition, deployment } = draft
      const last = hasNewSecrets ? undefined : deployment?.bundle
      if (last !== undefined && keepsContents(draft)) return { contents: undefined }
      const previous = last === undefined ? undefined : await openBundle(owner.client.party.identity, last)
      const open = (version: ContextVersion) => {
        setSealed(version)
        return textOnceOpened(version.digest, signal)
      }
      return { contents: await packBundle(api, { definition, previous, open, random: browserRandom, signal }) }
    },
    enabled: draft !== undefined && owner !== undefined,
    staleTime: Number.POSITIVE_INFINITY,
    // Contexts as plain text do not stay in memory.
    gcTime: 0,
    retry: false,
  })
  return { query, sealed: query.isFetching ? sealed : undefined, owner }
}
