import { Badge } from '@mantine/core'
import type { IconCheck } from '@tabler/icons-react'

/** Label, color and icon for a status. Color is never the only cue. */
export interface StatusStyle {
  readonly label: string
  /** A theme color name. */
  readonly color: string
  readonly icon: typeof IconCheck
}

/** Status badge with a label, an icon and a color. The label is never truncated. */
export function StateBadge({ appearance }: { readonly appearance: StatusStyle }) {
  const { label, color, icon: Icon } = appearance
  return (
    <Badge color={color} variant="light" leftSection={<Icon size={12} />} tt="none" miw="max-content">
      {label}
    </Badge>
  )
}
