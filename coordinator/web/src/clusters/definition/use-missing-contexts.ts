import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { useCreateContext } from '../../api/context-mutations.ts'
import { contextsQuery } from '../../api/queries.ts'
import { READY_CONTEXTS } from '../../contexts/editing/ready-contexts.ts'
import { missingReady } from './missing-contexts.ts'

/**
 * Finds the built-in contexts that a definition references but the account does not have. `add` saves them to the
 * account.
 */
export function useMissingContexts(cluster: NewCluster | undefined) {
  const owned = useQuery(contextsQuery)
  const create = useCreateContext()
  const missing = owned.data === undefined ? [] : missingReady(cluster, owned.data, READY_CONTEXTS)
  return {
    names: missing.map(({ name }) => name),
    isPending: create.isPending,
    error: create.error,
    async add() {
      for (const { name, summary, text: body } of missing) {
        await create.mutateAsync({ name, description: summary, format: 'plain', body, note: 'Built-in template' })
      }
    },
  }
}
