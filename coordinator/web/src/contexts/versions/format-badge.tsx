import { Badge } from '@mantine/core'
import type { ContextFormat } from '@muster/protocol/wire/contexts/contexts.ts'
import { IconLock } from '@tabler/icons-react'

/** Badge for a sealed version. Renders nothing for a plain one. */
export function FormatBadge({ format }: { readonly format: ContextFormat }) {
  if (format === 'plain') return null
  return (
    <Badge size="sm" color="violet" variant="light" tt="none" leftSection={<IconLock size={11} />}>
      Sealed
    </Badge>
  )
}
