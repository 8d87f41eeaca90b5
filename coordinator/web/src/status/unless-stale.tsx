import { Alert, Stack } from '@mantine/core'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { IconClockPause } from '@tabler/icons-react'
import type { ReactNode } from 'react'
import { useNow } from '../shell/time/use-now.ts'
import { STALE_AFTER_MS } from './staleness.ts'

interface UnlessStaleProps {
  /** When the data was received, in epoch milliseconds. */
  readonly receivedAt: number
  readonly children: ReactNode
}

/** Grays out a status that has not been refreshed, and says so, because it may no longer be true. */
export function UnlessStale({ receivedAt, children }: UnlessStaleProps) {
  const ageMs = useNow(5_000) - receivedAt
  const isStale = ageMs > STALE_AFTER_MS
  return (
    <Stack gap="sm">
      {isStale && (
        <Alert color="yellow" variant="light" icon={<IconClockPause />} title="Status unknown" role="status">
          The coordinator last responded {formatDuration(ageMs)} ago, so this is the last known status. Clusters keep
          running without it.
        </Alert>
      )}
      <Stack gap="sm" data-stale={isStale || undefined}>
        {children}
      </Stack>
    </Stack>
  )
}
