import { Alert, Badge, Paper, Stack, Text, Title } from '@mantine/core'
import { formatLink, type NetworkLink, type NetworkStatus } from '@muster/clusters/status/network-status.ts'
import type { NetworkPath } from '@muster/protocol/wire/clusters/network-report.ts'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { NextStepView } from '../status/status-view.tsx'

const COLORS: Readonly<Record<NetworkPath, string>> = {
  private: 'green',
  public: 'green',
  hub: 'blue',
  mesh: 'yellow',
  none: 'red',
}

const COLUMNS: readonly Column<NetworkLink>[] = [
  { label: 'Clouds', isPlain: true, cell: (link) => <b className="breakable">{formatLink(link).clouds}</b> },
  {
    label: 'Path',
    cell: (link) => (
      <Badge color={COLORS[link.path]} variant="light" tt="none">
        {formatLink(link).path}
      </Badge>
    ),
  },
  { label: 'Latency', cell: (link) => formatLink(link).latency },
  { label: 'Packet size', cell: (link) => formatLink(link).packetSize },
]

/** Shows the paths between a cluster's clouds and what is blocked. */
export function ClusterNetwork({ status: { type, summary, links, problems } }: { readonly status: NetworkStatus }) {
  return (
    <Paper component="section" withBorder p="md" aria-label="Network">
      <Stack gap="sm">
        <Title order={2}>Network</Title>
        <Text size="sm" c="dimmed">
          {summary}
          {type === 'wireguard' && links.length === 0 && ' No paths have been measured yet.'}
        </Text>
        {problems.map(({ reason, nextSteps }) => (
          <Alert key={reason} color="yellow" variant="light" role="status">
            <Text size="sm" className="breakable">
              {reason}
            </Text>
            {nextSteps.map((step) => (
              <NextStepView key={step.text} step={step} />
            ))}
          </Alert>
        ))}
        {links.length > 0 && (
          <RowTable
            label="Network paths"
            columns={COLUMNS}
            rows={links}
            keyOf={({ clouds, path }) => [...clouds, path].join(' ')}
            spacing="xs"
          />
        )}
      </Stack>
    </Paper>
  )
}
