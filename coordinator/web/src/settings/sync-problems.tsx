import { type Owner, useClusterSync } from '../orders/owner-query.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

/** Encrypts the secrets of all clusters to the current devices, and shows what went wrong. */
export function ClusterSync({ owner }: { readonly owner: Owner }) {
  const sync = useClusterSync(owner)
  if (sync.error !== null) return <ProblemAlert error={sync.error} title="Your clusters were not updated" />
  return sync.data?.map(
    ({ name, error }) => error && <ProblemAlert key={name} error={error} title={`${name} was not updated`} />,
  )
}
