import { Button, Group, NativeSelect, Stack, Text, TextInput, Title } from '@mantine/core'
import { AUDIT_LOG_PATH } from '@muster/protocol/api/endpoints/administration.ts'
import { IconDownload } from '@tabler/icons-react'
import { useState } from 'react'
import { HelpLink } from '../shell/help-link.tsx'

const FORMATS = [
  { value: 'csv', label: 'CSV' },
  { value: 'jsonl', label: 'JSON Lines' },
]

/** Exports the audit log. A plain link lets the browser stream it to disk. */
export function AuditSection() {
  const [since, setSince] = useState('')
  const [format, setFormat] = useState('csv')
  const query = new URLSearchParams(since === '' ? { format } : { format, since })
  return (
    <Stack component="section" aria-labelledby="audit-log">
      <Title order={2} id="audit-log">
        Audit log
      </Title>
      <Text c="dimmed">
        Sign-ins and changes in all accounts. Leave the date empty to export everything.{' '}
        <HelpLink document="guides/operating/monitoring" about="monitoring and the audit log" />
      </Text>
      <Group align="flex-end">
        <TextInput
          type="date"
          max="9999-12-31"
          label="Since (UTC)"
          value={since}
          onChange={(event) => setSince(event.currentTarget.value)}
        />
        <NativeSelect
          label="Format"
          data={FORMATS}
          value={format}
          onChange={(event) => setFormat(event.currentTarget.value)}
        />
        <Button
          component="a"
          href={`${AUDIT_LOG_PATH}?${query}`}
          download
          variant="default"
          leftSection={<IconDownload size={16} />}
        >
          Export audit log
        </Button>
      </Group>
    </Stack>
  )
}
