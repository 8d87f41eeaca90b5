import { findContext, readContextName } from '@muster/contexts/context/find-context.ts'
import { orNone } from '@muster/contexts/context/readable-contexts.ts'
import { isSealed } from '@muster/contexts/context/seal.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { parseContextFile } from '../definition/context-files.ts'
import { type ReviewedText, reviewCluster, type ServiceReview } from './review-cluster.ts'

/** Options for `readClusterReview`. */
export interface ReadReviewOptions extends CallOptions {
  /** The cluster's owner, if that is another account. A reference without an owner then means that account's context. */
  readonly owner?: string | undefined
  /** The texts that are about to be deployed. They take precedence over what the coordinator serves now. */
  readonly packed?:
    | readonly { readonly reference: string; readonly text: string; readonly isSealed?: boolean }[]
    | undefined
}

/** Fetches a definition's contexts, and lists what the cluster runs. See `reviewCluster`. */
export async function readClusterReview(
  api: ApiClient | undefined,
  definition: Pick<ClusterDefinition, 'services'>,
  { packed = [], owner, signal }: ReadReviewOptions,
): Promise<readonly ServiceReview[]> {
  const contexts = new Map<string, ReviewedText>()
  for (const reference of new Set(definition.services.flatMap(({ context }) => context ?? []))) {
    const { text, isSealed: wasSealed = false } = packed.find((one) => one.reference === reference) ?? {}
    if (api === undefined || parseContextFile(reference) !== undefined) {
      contexts.set(reference, { text, isSealed: wasSealed })
      continue
    }
    const stored = await orNone(readVersion(api, reference, owner, { signal }))
    // Without the stored version, it is unknown whether the text is confidential.
    const isHidden = stored === undefined ? text !== undefined : stored.format !== 'plain' || isSealed(stored.body)
    const storedText = isHidden ? undefined : stored?.body
    const isStoredDifferently = text !== undefined && storedText !== undefined && storedText !== text
    contexts.set(reference, { text: text ?? storedText, isSealed: isHidden, isStoredDifferently })
  }
  return reviewCluster(definition, contexts)
}

async function readVersion(api: ApiClient, reference: string, owner: string | undefined, options: CallOptions) {
  const name = readContextName(reference)
  const found =
    name === undefined ? undefined : await findContext(api, { ...name, owner: name.owner ?? owner }, options)
  return found && (await api.contexts.version(found.id, name?.version ?? found.latest.version, options))
}
