import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { isBehind, originNotices } from '@muster/contexts/market/origin-words.ts'
import type { Origin } from '@muster/protocol/wire/contexts.ts'
import { IconCopy } from '@tabler/icons-react'
import type { UseMutationResult } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface OriginBoxProps {
  readonly origin: Origin
  /** The name of the original, which leads there. */
  readonly name: ReactNode
  /** Notes that its owner knows the original up to this version. */
  readonly note: Pick<UseMutationResult<void, Error, number>, 'mutate' | 'error' | 'isPending'>
  /** Leads to what is new. */
  readonly action: ReactNode
  /** What is new itself, once it is wanted. */
  readonly children?: ReactNode
}

/** From where a copy comes, what came since, and what there is to say about the original. */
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
