import { Badge } from '@mantine/core'
import { noticeLabel } from '@muster/contexts/market/notices.ts'
import type { EntryNotice } from '@muster/protocol/wire/contexts/entry-notices.ts'

/** Badge for a deprecated or withdrawn item. Renders nothing if there is no notice. */
export function NoticeBadge({ notice }: { readonly notice: EntryNotice | undefined }) {
  const label = noticeLabel(notice)
  if (label === undefined) return null
  return (
    <Badge color="yellow" variant="light" tt="none">
      {label}
    </Badge>
  )
}
