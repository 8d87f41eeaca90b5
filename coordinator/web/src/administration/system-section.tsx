import { Group, Paper, SimpleGrid, Stack, Text, Title } from '@mantine/core'
import { CHECK_LABELS, formatVersions } from '@muster/protocol/format/system-status.ts'
import { IconAlertTriangle, IconCheck } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { QueryView } from '../shell/query-view.tsx'
import { isStale, StaleNote, UNKNOWN } from '../shell/stale-note.tsx'
import { StateBadge, type StatusStyle } from '../shell/state-badge.tsx'
import { systemStatusQuery } from './administration-queries.ts'

const HEALTHY: StatusStyle = { label: 'Healthy', color: 'green', icon: IconCheck }
const FAILING: StatusStyle = { label: 'Failing', color: 'red', icon: IconAlertTriangle }

/** Shows the coordinator's health checks and the versions in use. */
export function SystemSection() {
  const query = useQuery(systemStatusQuery)
  const styleOf = (isOk: boolean) => (isOk ? HEALTHY : FAILING)
  return (
    <QueryView query={query} what="coordinator’s status">
      {(status) => (
        <SimpleGrid cols={{ base: 1, md: 2 }}>
          <Panel title="Health">
            {status.checks.map(({ name, isOk, detail }) => (
              <Row key={name} label={CHECK_LABELS[name]} text={detail}>
                <StateBadge appearance={isStale(query) ? UNKNOWN : styleOf(isOk)} />
              </Row>
            ))}
            <StaleNote query={query} />
          </Panel>
          <Panel title="Versions">
            {formatVersions(status).map(([component, versions]) => (
              <Row key={component} label={component} text={versions} />
            ))}
          </Panel>
        </SimpleGrid>
      )}
    </QueryView>
  )
}

function Panel({ title, children }: { readonly title: string; readonly children: ReactNode }) {
  return (
    <Paper component="section" aria-label={title} withBorder p="md">
      <Stack gap="xs">
        <Title order={2}>{title}</Title>
        {children}
      </Stack>
    </Paper>
  )
}

function Row({
  label,
  text,
  children,
}: {
  readonly label: string
  readonly text: string
  readonly children?: ReactNode
}) {
  return (
    <Group wrap="nowrap" align="flex-start" gap="xs">
      <Text size="sm" c="dimmed" w={120}>
        {label}
      </Text>
      <Text size="sm" flex={1} className="breakable">
        {text}
      </Text>
      {children}
    </Group>
  )
}
