import { Anchor, Button } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { api } from '../api/api.ts'
import { clusterOriginQuery } from '../api/queries.ts'
import { OriginBox } from '../market/origin-box.tsx'
import { CompareDefinitionVersions } from './definition/compare-definition-versions.tsx'

/** Shows which definition a cluster was copied from and what has changed since. Renders nothing if it is not a copy. */
export function ClusterOrigin({ clusterId }: { readonly clusterId: string }) {
  const { data: origin } = useQuery(clusterOriginQuery(clusterId))
  const [isOpen, changes] = useDisclosure(false)
  const client = useQueryClient()
  const note = useMutation({
    mutationFn: (version: number) => api.clusters.noteOrigin(clusterId, { version }),
    onSuccess: () => client.invalidateQueries(clusterOriginQuery(clusterId)),
  })
  if (origin === undefined || origin === null) return null
  const { id, name, version } = origin
  if (id === undefined) return <OriginBox origin={origin} name={name} note={note} action={null} />
  const [owner] = name.includes('/') ? name.split('/') : []
  return (
    <OriginBox
      origin={origin}
      note={note}
      name={
        <Anchor inherit renderRoot={(props) => <Link to="/clusters/$id" params={{ id }} search={{}} {...props} />}>
          {name}
        </Anchor>
      }
      action={
        <Button size="xs" aria-expanded={isOpen} onClick={changes.toggle}>
          {isOpen ? 'Hide changes' : 'View changes'}
        </Button>
      }
    >
      {isOpen && <CompareDefinitionVersions cluster={owner === undefined ? { id } : { id, owner }} since={version} />}
    </OriginBox>
  )
}
