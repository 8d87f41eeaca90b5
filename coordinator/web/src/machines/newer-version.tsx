import { Anchor } from '@mantine/core'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { newerVersion } from '@muster/protocol/wire/machines/newer-version.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { usableContextsQuery } from '../api/queries.ts'

/** Link to update a machine that has an older version of its context. */
export function NewerVersion({ machine }: { readonly machine: Machine }) {
  const { data: contexts } = useQuery(usableContextsQuery)
  const version = newerVersion(machine, contexts)
  const context = machine.status.context?.id
  if (version === undefined || context === undefined) return null
  return (
    <Anchor
      size="xs"
      renderRoot={(props) => (
        <Link to="/machines/$id/apply" params={{ id: machine.id }} search={{ context, version }} {...props} />
      )}
    >
      Update {machine.name} to version {version}
    </Anchor>
  )
}
