import type { BundleContents } from '@muster/clusters/deploy/context-bundle.ts'
import type { ContextText } from '@muster/clusters/deploy/context-sources.ts'
import {
  canReuseBundle,
  type DeploymentDraft,
  type DeploymentInput,
  deployedContexts,
  draftDeployment,
  packDraft,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import { isLatestRevision, readCluster, runningDefinition } from '@muster/clusters/deploy/read-cluster.ts'
import { isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { queryOptions, skipToken, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Value } from 'typebox/value'
import { browserRandom } from '../../api/browser-random.ts'
import { ensureOwner, useOwner } from '../../orders/owner-query.ts'
import { textOnceOpened } from '../../sealing/opened-texts.ts'

/** A definition to plan, which need not be saved. A cluster that does not exist yet has no `id`. */
export interface PlanTarget extends Pick<Cluster, 'name' | 'owner' | 'isAdministered' | 'definition'> {
  readonly id: string | undefined
}

/** Plans a deployment, and replans whenever a cloud changes. */
export function draftQuery(target: PlanTarget | undefined, overrides: Omit<DeploymentInput, keyof PlanTarget>) {
  return queryOptions({
    queryKey: ['clouds', 'draft', target?.owner, target?.name, target?.definition, overrides],
    queryFn:
      target === undefined
        ? skipToken
        : async ({ signal, client: queries }) => {
            const { id, name, owner } = target
            const { client } = await ensureOwner(queries)
            // Scaling starts from the deployed version, not from one that was only saved.
            const isScaling = id !== undefined && (overrides.counts ?? []).length > 0
            const current = isScaling ? await readCluster(client, { ...target, id }, { signal }) : undefined
            const definition = runningDefinition(current) ?? target.definition
            return await draftDeployment(client, { name, owner, definition, ...overrides }, { signal, now: Date.now() })
          },
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
  })
}

/** Whether the running cluster already matches the draft. */
export function isAsPlanned({ current, running, definition, steps, agentChanges, users }: DeploymentDraft): boolean {
  return (
    current !== undefined &&
    isLatestRevision(current) &&
    isNoOp(steps) &&
    agentChanges.length === 0 &&
    Value.Equal([running, current.deployment?.state.roster], [definition, users.roster])
  )
}

/** Data sent to the agents along with the plan. */
export interface PackedContents {
  /** Undefined keeps the previously sealed contents. */
  readonly contents: BundleContents | undefined
  /** The texts that the machines will run, whether they are new or kept. */
  readonly texts: BundleContents['contexts']
}

/**
 * Collects a cluster's contexts in the background while the user reviews the plan.
 *
 * @param hasNewSecrets - whether to replace the cluster secrets
 * @returns the query, and the sealed version that is waiting for a passphrase, if any
 */
export function useContents(draft: DeploymentDraft | undefined, hasNewSecrets: boolean) {
  const { data: owner } = useOwner()
  const [sealed, setSealed] = useState<ContextText>()
  const query = useQuery({
    queryKey: ['deployment-contents', draft?.name, draft?.definition, draft?.deployment?.revision, hasNewSecrets],
    queryFn: async ({ signal }): Promise<PackedContents> => {
      if (draft === undefined || owner === undefined)
        throw new Error('contexts requested before the plan and the browser keys were loaded')
      if (!hasNewSecrets && canReuseBundle(draft))
        return { contents: undefined, texts: await deployedContexts(owner.client, draft) }
      const open = (version: ContextText) => {
        setSealed(version)
        return textOnceOpened(version.digest, signal)
      }
      const contents = await packDraft(owner.client, draft, { hasNewSecrets, open, random: browserRandom, signal })
      return { contents, texts: contents.contexts }
    },
    enabled: draft !== undefined && owner !== undefined,
    staleTime: Number.POSITIVE_INFINITY,
    // Do not keep plain-text contexts in the cache.
    gcTime: 0,
    retry: false,
  })
  return { query, sealed: query.isFetching ? sealed : undefined }
}
