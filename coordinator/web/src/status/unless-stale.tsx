import { Alert, Stack } from '@mantine/core'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { IconClockPause } from '@tabler/icons-react'
import { type ReactNode, use } from 'react'
import { ConnectionContext } from '../api/live-updates.ts'
import { useNow } from '../shell/time/use-now.ts'
import { STALE_AFTER_MS } from './staleness.ts'

interface UnlessStaleProps {
  /** When the data was received, in epoch milliseconds. */
  readonly receivedAt: number
  readonly children: ReactNode
}

/** Grays out a status and shows its age if it has not been refreshed, or if the event stream is lost. */
export function UnlessStale({ receivedAt, children }: UnlessStaleProps) {
  const ageMs = Math.max(0, useNow(5_000) - receivedAt)
  const isStale = use(ConnectionContext) === 'lost' || ageMs > STALE_AFTER_MS
  return (
    <Stack gap="sm">
      {isStale && (
        <Alert color="yellow" variant="light" icon={<IconClockPause />} title="Status unknown" role="status">
          The coordinator last responded {formatDuration(ageMs)} ago, so this is the last known status. Clusters keep
          running without it.
        </Alert>
      )}
      <Stack gap="md" data-stale={isStale || undefined}>
        {children}
      </Stack>
    </Stack>
  )
}
