import { Alert, Anchor, Text } from '@mantine/core'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { formatContextNotices } from '@muster/contexts/market/notices.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { contextNoticesQuery } from '../api/queries.ts'

/** Warns about a cluster's outdated contexts and links to their replacements. */
export function ClusterNotices({ cluster }: { readonly cluster: Pick<Cluster, 'owner' | 'definition'> }) {
  const { data: notices = [] } = useQuery(contextNoticesQuery(copyDefinition(cluster)))
  if (notices.length === 0) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconAlertTriangle />} title="This cluster uses outdated contexts">
      {notices.map((notice) => (
        <Text key={notice.context} size="sm" className="breakable">
          {formatContextNotices([notice]).join(' ')}{' '}
          {notice.deprecation?.successor !== undefined && <Successor entry={notice.deprecation.successor} />}
        </Text>
      ))}
    </Alert>
  )
}

function Successor({
  entry,
}: {
  readonly entry: { readonly id: string; readonly owner: string; readonly name: string }
}) {
  return (
    <Anchor inherit renderRoot={(props) => <Link to="/market/$id" params={{ id: entry.id }} {...props} />}>
      See {referenceOf(entry)}
    </Anchor>
  )
}
