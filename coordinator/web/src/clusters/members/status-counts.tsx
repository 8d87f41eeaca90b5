import { Group, Text, VisuallyHidden } from '@mantine/core'
import { STATUSES } from './format-member.ts'
import { describeCounts, type StatusCounts } from './member-list.ts'
import { STATUS_STYLES } from './member-status.tsx'

interface StatusCountsTextProps {
  readonly counts: StatusCounts
  /** Shows labels only to screen readers, to save space. The icons still differ in shape. @default false */
  readonly isCompact?: boolean
}

/** Shows the number of members in each status, with an icon and a label. */
export function StatusCountsText({ counts, isCompact = false }: StatusCountsTextProps) {
  const present = STATUSES.filter((status) => counts[status] > 0)
  if (present.length === 0) return <Text size="sm">{describeCounts(counts)}</Text>
  return (
    <Group gap="sm" wrap={isCompact ? 'nowrap' : 'wrap'}>
      {present.map((status) => {
        const { color, icon: Icon } = STATUS_STYLES[status]
        return (
          <Group key={status} gap={4} wrap="nowrap">
            <Icon size={14} color={`var(--mantine-color-${color}-text)`} aria-hidden />
            <Text size="sm" component="span" className="nowrap">
              {counts[status]} {isCompact ? <VisuallyHidden>{status}</VisuallyHidden> : status}
            </Text>
          </Group>
        )
      })}
    </Group>
  )
}
