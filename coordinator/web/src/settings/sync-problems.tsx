import type { SyncResult } from '@muster/clusters/deploy/access-lists.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Shows the clusters or access lists that could not be signed again. */
export function SyncProblems({ results = [] }: { readonly results: readonly SyncResult[] | undefined }) {
  return results.map(
    ({ name, error }) => error && <ProblemAlert key={name} error={error} title={`${name} was not updated`} />,
  )
}
