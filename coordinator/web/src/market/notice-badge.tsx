import { Badge } from '@mantine/core'
import { noticeWord } from '@muster/contexts/market/notice-words.ts'
import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'

/** Marks in a list what should no longer be used; nothing without a notice. */
export function NoticeBadge({ notice }: { readonly notice: EntryNotice | undefined }) {
  const word = noticeWord(notice)
  if (word === undefined) return null
  return (
    <Badge color="yellow" variant="light" tt="none">
      {word}
    </Badge>
  )
}
