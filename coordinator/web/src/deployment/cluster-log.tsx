import { Button, Code, Group, Paper, Stack, Switch, Text, Title } from '@mantine/core'
import { sortByTime } from '@muster/clusters/status/sort-events.ts'
import type { ClusterLogEntry } from '@muster/protocol/wire/clusters/deployments.ts'
import { IconAlertTriangle, IconPoint } from '@tabler/icons-react'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { fetchEvents } from '../api/deployment-queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { AgeText } from '../shell/time/age-text.tsx'

/** Number of entries added by each "Show older". */
const STEP = 20

interface ClusterLogProps {
  readonly clusterId: string
  /** @default Events */
  readonly title?: string
  /** Shows only the events of the machine with this name. */
  readonly machine?: string
  /** Number of entries shown initially. @default 20 */
  readonly initialCount?: number
}

/** A cluster's event log, newest first. */
export function ClusterLog({ clusterId, title = 'Events', machine, initialCount = STEP }: ClusterLogProps) {
  return (
    <EventList
      key={`${clusterId} ${machine}`}
      clusters={[{ clusterId }]}
      machine={machine}
      title={title}
      initialCount={initialCount}
    />
  )
}

interface ListedEvent extends ClusterLogEntry {
  /** The cluster's name, in a list that covers several clusters. */
  readonly cluster: string | undefined
}

interface EventListProps {
  /** Events are labeled with their cluster's `name`, if it is given. */
  readonly clusters: readonly { readonly clusterId: string; readonly name?: string }[]
  readonly machine?: string | undefined
  readonly title: string
  readonly initialCount: number
}

/** A card with events, newest first, that can be narrowed down to problems. */
export function EventList({ clusters, machine, title, initialCount }: EventListProps) {
  const [showsProblemsOnly, setProblemsOnly] = useState(false)
  const [count, setCount] = useState(initialCount)
  const filter = { count, problemsOnly: showsProblemsOnly, ...(machine !== undefined && { machine }) }
  const log = useQuery({
    queryKey: ['clusters', 'log', ...clusters.map(({ clusterId }) => clusterId).toSorted(), filter],
    queryFn: async ({ signal }) => {
      const logs = clusters.map(async ({ clusterId, name }) =>
        (await fetchEvents(clusterId, filter, signal)).map((entry) => ({ ...entry, cluster: name })),
      )
      return (await Promise.all(logs)).flat()
    },
    placeholderData: keepPreviousData,
  })
  return (
    <Paper component="section" withBorder p="md" aria-label={title}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2}>{title}</Title>
          <Switch
            label="Problems only"
            checked={showsProblemsOnly}
            onChange={(event) => setProblemsOnly(event.currentTarget.checked)}
          />
        </Group>
        <QueryView query={log} what="events">
          {(all) => {
            const found = sortByTime(all.filter(({ isProblem }) => isProblem || !showsProblemsOnly)).toReversed()
            if (found.length === 0) {
              return (
                <Text size="sm" c="dimmed">
                  {showsProblemsOnly ? 'No problems.' : 'No events yet.'}
                </Text>
              )
            }
            const lastProblem = found.find(({ isProblem }) => isProblem)
            return (
              <>
                <Stack gap="xs" component="ol" p={0} m={0} style={{ listStyle: 'none' }} aria-label="Events">
                  {found.slice(0, count).map((entry) => (
                    <li key={`${entry.cluster} ${entry.number}`}>
                      <LogEntry entry={entry} isOpen={entry === lastProblem} />
                    </li>
                  ))}
                </Stack>
                {found.length >= count && (
                  <Button
                    variant="default"
                    size="xs"
                    style={{ alignSelf: 'flex-start' }}
                    onClick={() => setCount(count + STEP)}
                  >
                    Show older
                  </Button>
                )}
              </>
            )
          }}
        </QueryView>
      </Stack>
    </Paper>
  )
}

interface LogEntryProps {
  readonly entry: ListedEvent
  /** Whether the details start expanded. */
  readonly isOpen: boolean
}

function LogEntry({ entry, isOpen }: LogEntryProps) {
  const { at, cluster, cloud, machine, text, details, isProblem } = entry
  return (
    <Group gap={8} wrap="nowrap" align="flex-start">
      {isProblem ? (
        <IconAlertTriangle size={16} color="var(--mantine-color-orange-text)" aria-label="Problem" style={ICON} />
      ) : (
        <IconPoint size={16} color="var(--mantine-color-dimmed)" aria-hidden style={ICON} />
      )}
      <Stack gap={4} miw={0} flex={1}>
        <Text size="sm" className="breakable">
          <b>{machine ?? `${cloud}:`}</b> {text}
        </Text>
        <Text size="xs" c="dimmed" component="div">
          {cluster === undefined ? '' : `${cluster}, `}
          {machine === undefined ? '' : `${cloud}, `}
          <AgeText at={at} />
        </Text>
        {details !== undefined && (
          <details open={isOpen}>
            <summary className="text-button">Details</summary>
            <Code block mah={240} mt={4} style={{ overflow: 'auto', whiteSpace: 'pre-wrap' }} tabIndex={0}>
              {details}
            </Code>
          </details>
        )}
      </Stack>
    </Group>
  )
}

const ICON = { flexShrink: 0, marginTop: 2 } as const
