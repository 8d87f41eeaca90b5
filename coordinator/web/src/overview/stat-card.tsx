import { Paper, Stack, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { AgeText } from '../shell/time/age-text.tsx'
import './overview.css'

interface StatCardProps {
  readonly title: string
  /** When the data was last updated, if it is stale. */
  readonly staleSince?: string | undefined
  readonly children: ReactNode
}

/** A card that answers one question. */
export function StatCard({ title, staleSince, children }: StatCardProps) {
  return (
    <Paper component="section" withBorder p="md" aria-label={title} data-stale={staleSince}>
      <Stack gap={6}>
        <Text component="h2" size="sm" fw={500} c="dimmed">
          {title}
        </Text>
        {children}
        <StaleNote since={staleSince} />
      </Stack>
    </Paper>
  )
}

/** The large value on a card, with its unit. */
export function Figure({ value, unit }: { readonly value: string | number; readonly unit?: string }) {
  return (
    <div>
      <span className="figure">{value.toLocaleString('en')}</span>{' '}
      <Text span size="sm">
        {unit}
      </Text>
    </div>
  )
}

/** The small print on a card. */
export function Detail({ children }: { readonly children: ReactNode }) {
  return (
    <Text size="xs" c="dimmed" className="breakable">
      {children}
    </Text>
  )
}

/** Shows the age of stale data. Renders nothing for current data. */
export function StaleNote({ since }: { readonly since: string | undefined }) {
  return (
    since !== undefined && (
      <Text size="xs" fw={600}>
        Last updated <AgeText at={since} />
      </Text>
    )
  )
}
