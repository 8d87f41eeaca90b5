import { Alert, Anchor, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { agentKeyOf } from '@muster/clusters/deploy/agent-pins.ts'
import { gatewaysFor } from '@muster/clusters/overview/gateways.ts'
import { formatQuota } from '@muster/clusters/planning/format-catalog.ts'
import { quotaIn } from '@muster/clusters/planning/shared-cloud-quota.ts'
import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconWifiOff } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link, useParams } from '@tanstack/react-router'
import { catalogQuery, cloudQuery } from '../../api/cloud-queries.ts'
import { presentData } from '../../api/gone.ts'
import { clustersQuery } from '../../api/queries.ts'
import { CatalogSection } from '../../clouds/catalog-section.tsx'
import { CloudProblems, GuestRefusal } from '../../clouds/cloud-problems.tsx'
import { CloudStateBadge } from '../../clouds/cloud-state.tsx'
import { CloudSwitch } from '../../clouds/cloud-switch.tsx'
import { MachineSection } from '../../clouds/machine-section.tsx'
import { RemoveCloud } from '../../clouds/remove-cloud.tsx'
import { RenewToken } from '../../clouds/renew-token.tsx'
import { UserSection } from '../../clouds/user-section.tsx'
import { VolumeSection } from '../../clouds/volume-section.tsx'
import { GatewaySection } from '../../overview/gateways.tsx'
import { FactList } from '../../shell/fact-list.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'
import { AgeText } from '../../shell/time/age-text.tsx'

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
  const catalog = useQuery({ ...catalogQuery(cloud.id), enabled: cloud.report !== undefined })
  const isStale = (cloud.isEnrolled && !cloud.isOnline) || undefined
  return (
    <Stack>
      <AgentNote cloud={cloud} />
      <GuestRefusal cloud={cloud} />
      {cloud.report !== undefined && cloud.report.problems.length > 0 && (
        <Stack data-stale={isStale}>
          <CloudProblems problems={cloud.report.problems} />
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
      {cloud.owner === undefined && cloud.report !== undefined && <MachineSection cloud={cloud} />}
      <GatewaySection gateways={gatewaysFor([cloud])} />
      <VolumeSection cloud={cloud} />
      {catalog.data && (
        <Stack data-stale={isStale}>
          <CatalogSection catalog={catalog.data.catalog} />
          <Text size="sm" c="dimmed" component="div">
            Reported by the agent <AgeText at={catalog.data.reportedAt} />.
          </Text>
        </Stack>
      )}
    </Stack>
  )
}

/** Explains what to do when the cloud has no agent or its agent is offline. */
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
      Running machines are not affected.{' '}
      {cloud.gateway === undefined ? (
        <>
          To diagnose the problem, run <code>muster-cloud-agent doctor</code> on the agent’s host.
        </>
      ) : (
        <>
          To repair its gateway, run <code>muster up</code>.
        </>
      )}
    </Alert>
  )
}

function AboutCloud({ cloud, quota }: { readonly cloud: Cloud; readonly quota: string | undefined }) {
  const { report, seenAt, peer = '' } = cloud
  const account = report?.account
  return (
    <FactList
      facts={[
        { label: 'Driver', value: report?.driver },
        { label: 'Account', value: [account?.id, account?.region].filter((part) => part !== undefined).join(', ') },
        { label: 'Machines', value: report?.machines },
        { label: 'Remaining quota', value: quota },
        { label: 'Clusters', value: <ClustersInCloud peer={cloud.peer} /> },
        { label: 'Agent', value: report?.program },
        { label: 'Agent key', value: agentKeyOf(cloud) },
        {
          label: 'Addresses',
          value: report && <AgentAddresses addresses={report.addresses.map((address) => withPeer(address, peer))} />,
        },
        { label: 'Last seen', value: seenAt === undefined ? 'never' : <AgeText at={seenAt} /> },
        { label: 'Added', value: <AgeText at={cloud.createdAt} /> },
      ]}
    />
  )
}

/** The agent's multiaddrs. They are collapsed, because few tasks need them. */
function AgentAddresses({ addresses }: { readonly addresses: readonly string[] }) {
  if (addresses.length === 0) return 'none'
  return (
    <details>
      <summary>Mesh addresses ({addresses.length})</summary>
      {addresses.map((address) => (
        <div key={address}>{address}</div>
      ))}
    </details>
  )
}

/** Lists the clusters whose definition trusts this cloud's agent. */
function ClustersInCloud({ peer }: { readonly peer: string | undefined }) {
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
