import { Anchor, Button } from '@mantine/core'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api } from '../api/api.ts'
import { originQuery } from '../api/queries.ts'
import { OriginBox } from '../market/origin-box.tsx'

/**
 * Shows which context this one was copied from and whether it has newer versions. Renders nothing if it is not a copy.
 */
export function OriginNote({ contextId }: { readonly contextId: string }) {
  const { data: origin } = useQuery(originQuery(contextId))
  const client = useQueryClient()
  const note = useMutation({
    mutationFn: (version: number) => api.contexts.noteSeen(contextId, version),
    onSuccess: () => client.invalidateQueries(originQuery(contextId)),
  })
  if (origin === undefined || origin === null) return null
  const { id, name, version, latest } = origin
  if (id === undefined) return <OriginBox origin={origin} name={name} note={note} action={null} />
  return (
    <OriginBox
      origin={origin}
      note={note}
      name={
        <Anchor inherit renderRoot={(props) => <Link to="/contexts/$id" params={{ id }} search={{}} {...props} />}>
          {name}
        </Anchor>
      }
      action={
        <Button
          size="xs"
          renderRoot={(props) => (
            <Link
              to="/contexts/$id"
              params={{ id }}
              search={{ tab: 'compare', from: version, version: latest }}
              {...props}
            />
          )}
        >
          View changes
        </Button>
      }
    />
  )
}
