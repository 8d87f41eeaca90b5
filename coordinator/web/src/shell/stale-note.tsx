import { Text } from '@mantine/core'
import { IconQuestionMark } from '@tabler/icons-react'
import type { UseQueryResult } from '@tanstack/react-query'
import type { StatusStyle } from './state-badge.tsx'
import { AgeText } from './time/age-text.tsx'

type Refreshed = Pick<UseQueryResult, 'failureCount' | 'isError' | 'isPaused' | 'dataUpdatedAt'>

/** Replaces a status that could not be refreshed. */
export const UNKNOWN: StatusStyle = { label: 'Unknown', color: 'gray', icon: IconQuestionMark }

/** Whether a query shows old data because its refresh has failed, or the browser is offline. */
export function isStale(query: Refreshed): boolean {
  return query.dataUpdatedAt > 0 && (query.isError || query.isPaused || query.failureCount > 0)
}

/** Gives the age of stale data. */
export function StaleNote({ query }: { readonly query: Refreshed }) {
  if (!isStale(query)) return null
  return (
    <Text size="sm" c="dimmed" role="status">
      Could not refresh. Last updated <AgeText at={new Date(query.dataUpdatedAt).toISOString()} />.
    </Text>
  )
}
