import { Anchor, Text } from '@mantine/core'
import type { ReportedContext } from '@muster/protocol/wire/machines/machines.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { usableContextsQuery } from '../api/queries.ts'

/**
 * Shows the name and version of a machine's context. It is linked only if the user can open it, because someone else
 * may have applied their own.
 */
export function MachineContext({ context }: { readonly context: ReportedContext | undefined }) {
  const { data: contexts } = useQuery(usableContextsQuery)
  if (context === undefined)
    return (
      <Text size="sm" c="dimmed">
        none yet
      </Text>
    )
  const { id, name, version } = context
  const text = version === undefined ? name : `${name}, version ${version}`
  if (id === undefined || contexts?.some((known) => known.id === id) === false) return <Text size="sm">{text}</Text>
  return (
    <Anchor size="sm" renderRoot={(props) => <Link to="/contexts/$id" params={{ id }} {...props} />}>
      {text}
    </Anchor>
  )
}
