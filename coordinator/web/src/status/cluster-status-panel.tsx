import { Divider, Group, Paper, Stack, Text } from '@mantine/core'
import { formatTime } from '@muster/protocol/format/time.ts'
import { useQuery } from '@tanstack/react-query'
import { Fragment } from 'react'
import { statusQuery } from '../api/deployment-queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { CountsText, STATE_STYLES } from './state-badge.tsx'
import { StatusView } from './status-view.tsx'
import { UnlessStale } from './unless-stale.tsx'

/** A cluster's status, above the tabs of its page. */
export function ClusterStatusPanel({ clusterId }: { readonly clusterId: string }) {
  const query = useQuery(statusQuery(clusterId))
  return (
    <QueryView query={query} what="status">
      {(status) => (
        <UnlessStale receivedAt={query.dataUpdatedAt}>
          <Paper
            component="section"
            withBorder
            p="md"
            aria-label="Cluster status"
            style={{ borderLeft: `4px solid var(--mantine-color-${STATE_STYLES[status.state].color}-filled)` }}
          >
            <Stack gap="sm">
              <Group justify="space-between" align="flex-start">
                <div style={{ flex: '1 1 320px', minWidth: 0 }}>
                  <StatusView status={status} showsNextSteps />
                </div>
                <CountsText counts={status.counts} />
              </Group>
              {status.otherProblems.map((problem) => (
                <Fragment key={problem.reason}>
                  <Divider />
                  <StatusView status={problem} showsNextSteps />
                </Fragment>
              ))}
              {status.end && (
                <>
                  <Divider />
                  <Text size="sm" fw={status.end.deletesData ? 600 : 400}>
                    Ends {formatTime(status.end.at)}. {status.end.outcome}
                  </Text>
                </>
              )}
            </Stack>
          </Paper>
        </UnlessStale>
      )}
    </QueryView>
  )
}
