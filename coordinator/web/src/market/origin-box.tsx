import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { isBehind, originNotices } from '@muster/contexts/market/notices.ts'
import type { Origin } from '@muster/protocol/wire/contexts/contexts.ts'
import { IconCopy } from '@tabler/icons-react'
import type { UseMutationResult } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface OriginBoxProps {
  readonly origin: Origin
  /** The original's name, as a link if it is accessible. */
  readonly name: ReactNode
  /** Mutation that marks the original as reviewed up to a version. */
  readonly note: Pick<UseMutationResult<void, Error, number>, 'mutate' | 'error' | 'isPending'>
  /** Button that shows the changes. */
  readonly action: ReactNode
  /** The changes, when expanded. */
  readonly children?: ReactNode
}

/** Shows where a copy came from, whether the original has a newer version, and any notices about the original. */
export function OriginBox({ origin, name, note, action, children }: OriginBoxProps) {
  const { version, latest } = origin
  const notices = originNotices(origin).map((notice) => (
    <Text key={notice} size="sm" className="breakable">
      {notice}
    </Text>
  ))
  if (!isBehind(origin) || latest === undefined) {
    return (
      <div>
        <Text size="sm" c="dimmed">
          Copied from {name}, version {version}
        </Text>
        {notices}
      </div>
    )
  }
  return (
    <Alert color="blue" variant="light" icon={<IconCopy />} title={`${origin.name} has a newer version`}>
      <Stack gap="xs">
        {note.error !== null && <ProblemAlert error={note.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            You last reviewed version {version} of the original, and version {latest} is now available. Your copy is not
            updated automatically.
          </Text>
          <Group gap="xs">
            <Button size="xs" variant="default" loading={note.isPending} onClick={() => note.mutate(latest)}>
              Mark as reviewed
            </Button>
            {action}
          </Group>
        </Group>
        {notices}
        {children}
      </Stack>
    </Alert>
  )
}
