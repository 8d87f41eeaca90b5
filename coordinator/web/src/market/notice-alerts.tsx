import { Alert, Text } from '@mantine/core'
import { WITHDRAWN_MESSAGE } from '@muster/contexts/market/notices.ts'
import type { EntryNotice } from '@muster/protocol/wire/contexts/entry-notices.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { DeprecationNote } from './deprecation-note.tsx'

/** Warns users of a listing that it is deprecated or that their version was withdrawn. */
export function NoticeAlerts({ notice }: { readonly notice: EntryNotice | undefined }) {
  const withdrawn = notice?.isWithdrawn === true && <Text size="sm">{WITHDRAWN_MESSAGE}</Text>
  if (notice?.deprecation !== undefined) {
    return <DeprecationNote deprecation={notice.deprecation}>{withdrawn}</DeprecationNote>
  }
  if (withdrawn === false) return null
  return (
    <Alert color="yellow" variant="light" icon={<IconAlertTriangle />} title="Withdrawn">
      {withdrawn}
    </Alert>
  )
}
