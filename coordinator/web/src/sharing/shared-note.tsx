import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { IconUsers } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { leaveAfter } from '../api/gone.ts'
import { sessionQuery } from '../api/queries.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { formatRight } from './format-right.ts'
import { GroupShareNote } from './group-share-note.tsx'
import type { Shareable, SharedKind } from './shared-kind.ts'
import { useUnshare } from './use-shares.ts'

interface SharedNoteProps {
  readonly kind: SharedKind
  readonly thing: Shareable
  /** Called after the user gives up access. */
  readonly onGone: () => void
}

/** Shows who owns a shared resource and the user's permission. Renders nothing for the owner. */
export function SharedNote({ kind, thing, onGone }: SharedNoteProps) {
  const { data: session } = useQuery(sessionQuery)
  const giveBack = useUnshare(kind, thing.id)
  const { owner, right, through } = thing
  if (owner === undefined || right === undefined) return null
  return (
    <Alert
      color="blue"
      variant="light"
      icon={<IconUsers />}
      title={`Shared by ${owner}${through === undefined ? '' : ` with ${through}`}`}
    >
      <Stack gap="xs">
        {giveBack.error !== null && <ProblemAlert error={giveBack.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            You can {formatRight(right)} it.
          </Text>
          {session && through === undefined && (
            <Button
              size="xs"
              variant="default"
              loading={giveBack.isPending}
              onClick={() => leaveAfter(giveBack, session.account.login, onGone)}
            >
              Remove from my list
            </Button>
          )}
        </Group>
        {through !== undefined && <GroupShareNote through={through} />}
      </Stack>
    </Alert>
  )
}
