import { Alert, Anchor, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { quotaIn } from '@muster/clusters/planning/cloud-share.ts'
import { formatQuota } from '@muster/clusters/planning/offer-words.ts'
import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { IconWifiOff } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link, useParams } from '@tanstack/react-router'
import { cloudQuery, offerQuery } from '../api/cloud-queries.ts'
import { presentData } from '../api/gone.ts'
import { clustersQuery } from '../api/queries.ts'
import { CloudStateBadge } from '../clouds/cloud-state.tsx'
import { CloudSwitch } from '../clouds/cloud-switch.tsx'
import { CloudCatalog } from '../clouds/hand-over-cloud.tsx'
import { OfferSection } from '../clouds/offer-section.tsx'
import { RemoveCloud } from '../clouds/remove-cloud.tsx'
import { RenewToken } from '../clouds/renew-token.tsx'
import { TroubleList } from '../clouds/trouble-list.tsx'
import { UserSection } from '../clouds/user-section.tsx'
import { AgeText } from '../shell/age-text.tsx'
import { FactList } from '../shell/fact-list.tsx'
import { Page } from '../shell/page.tsx'
import { QueryView } from '../shell/query-view.tsx'

/** `/clouds/$id` */
export function CloudPage() {
  const { id } = useParams({ from: '/signed-in/clouds/$id' })
  const cloud = useQuery(cloudQuery(id))
  const loaded = presentData(cloud)
  return (
    <Page
      title={loaded === undefined ? 'Cloud' : referenceOf(loaded)}
      lead={loaded !== undefined && <CloudStateBadge cloud={loaded} />}
      actions={
        loaded !== undefined &&
        loaded.owner === undefined && (
          <>
            <RenewToken cloud={loaded} />
            <RemoveCloud cloud={loaded} />
          </>
        )
      }
    >
      <QueryView query={cloud} what="cloud">
        {(data) => <CloudDetails cloud={data} />}
      </QueryView>
    </Page>
  )
}

function CloudDetails({ cloud }: { readonly cloud: Cloud }) {
  const catalog = useQuery({ ...offerQuery(cloud.id), enabled: cloud.report !== undefined })
  const isStale = (cloud.isEnrolled && !cloud.isOnline) || undefined
  return (
    <Stack>
      <CloudCatalog cloud={cloud} />
      <AgentNote cloud={cloud} />
      {cloud.report !== undefined && cloud.report.problems.length > 0 && (
        <Stack data-stale={isStale}>
          <TroubleList problem={cloud.report.problems} />
        </Stack>
      )}
      <Paper component="section" withBorder p="md" aria-label="About">
        <Stack gap="md">
          <Title order={2}>About</Title>
          {cloud.owner === undefined && <CloudSwitch cloud={cloud} />}
          <div data-stale={isStale}>
            <AboutCloud
              cloud={cloud}
              quota={catalog.data ? formatQuota(quotaIn(cloud, catalog.data.catalog.quota)) : undefined}
            />
          </div>
        </Stack>
      </Paper>
      {cloud.report !== undefined && (
        <div data-stale={isStale}>
          <UserSection cloud={cloud} />
        </div>
      )}
      {catalog.data && (
        <Stack data-stale={isStale}>
          <OfferSection catalog={catalog.data.catalog} />
          <Text size="sm" c="dimmed" component="div">
            Reported by the agent <AgeText at={catalog.data.reportedAt} />.
          </Text>
        </Stack>
      )}
    </Stack>
  )
}

/** Says what to do when no agent answers. */
function AgentNote({ cloud }: { readonly cloud: Cloud }) {
  if (!cloud.isEnrolled) {
    return (
      <Alert color="blue" variant="light" title="This cloud has no agent yet">
        Machines can launch here once an agent has enrolled. The token is shown only once. If you lost it, create a new
        one.
      </Alert>
    )
  }
  if (cloud.isOnline) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconWifiOff />} title="The agent is offline" role="status">
      {cloud.seenAt !== undefined && (
        <>
          It was last seen <AgeText at={cloud.seenAt} />, so this data may be out of date.{' '}
        </>
      )}
      Running machines are not affected. To diagnose the problem, run <code>muster-cloud-agent doctor</code> on the
      agent’s host.
    </Alert>
  )
}

function AboutCloud({ cloud, quota: room }: { readonly cloud: Cloud; readonly quota: string | undefined }) {
  const { report, seenAt, peer = '' } = cloud
  const account = report?.account
  return (
    <FactList
      facts={[
        { label: 'Driver', value: report?.driver },
        { label: 'Account', value: [account?.id, account?.region].filter((part) => part !== undefined).join(', ') },
        { label: 'Machines', value: report?.machines },
        { label: 'Remaining quota', value: room },
        { label: 'Clusters', value: <ClustersThere peer={cloud.peer} /> },
        { label: 'Agent', value: report?.program },
        { label: 'Addresses', value: report?.addresses.map((address) => withPeer(address, peer)).join(', ') },
        { label: 'Last seen', value: seenAt === undefined ? 'never' : <AgeText at={seenAt} /> },
        { label: 'Added', value: <AgeText at={cloud.createdAt} /> },
      ]}
    />
  )
}

/** Clusters whose definition trusts the agent of a cloud. */
function ClustersThere({ peer }: { readonly peer: string | undefined }) {
  const { data: clusters = [] } = useQuery(clustersQuery)
  const there = clusters.filter(({ definition }) =>
    definition.clouds.some(({ agents = [] }) => agents.some((agent) => agent.peer === peer)),
  )
  if (there.length === 0) return 'none'
  return (
    <Group gap="xs">
      {there.map(({ id, name }) => (
        <Anchor
          key={id}
          size="sm"
          renderRoot={(props) => <Link to="/clusters/$id" params={{ id }} search={{ tab: 'machines' }} {...props} />}
        >
          {name}
        </Anchor>
      ))}
    </Group>
  )
}
