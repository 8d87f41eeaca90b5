import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { IconUsers } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { leaveAfter } from '../api/gone.ts'
import { sessionQuery } from '../api/queries.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { GroupShareNote } from './group-share-note.tsx'
import { rightWord } from './right-words.ts'
import type { Shareable, SharedKind } from './shared-kind.ts'
import { useTakeOver, useUnshare } from './use-shares.ts'

interface SharedNoteProps {
  readonly kind: SharedKind
  readonly thing: Shareable
  /** After it was given back, or has moved. */
  readonly onGone: () => void
}

/** Says whose a thing is and what one may do with it; nothing for the owner. */
export function SharedNote({ kind, thing, onGone }: SharedNoteProps) {
  const { data: session } = useQuery(sessionQuery)
  const takeOver = useTakeOver(kind, thing.id)
  const giveBack = useUnshare(kind, thing.id)
  const { owner, right, through } = thing
  if (owner === undefined || right === undefined) return null
  const isOffered = right === 'own'
  return (
    <Alert
      color="blue"
      variant="light"
      icon={<IconUsers />}
      title={
        isOffered
          ? `${owner} wants to transfer ownership to you`
          : `Shared by ${owner}${through === undefined ? '' : ` with ${through}`}`
      }
    >
      <Stack gap="xs">
        {takeOver.error !== null && <ProblemAlert error={takeOver.error} />}
        {giveBack.error !== null && <ProblemAlert error={giveBack.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            {isOffered ? kind.offer : `You can ${rightWord(right)} it.`}
          </Text>
          <Group gap="xs">
            {session && through === undefined && (
              <Button
                size="xs"
                variant="default"
                loading={giveBack.isPending}
                onClick={() => leaveAfter(giveBack, session.account.login, onGone)}
              >
                {isOffered ? 'Decline' : 'Remove from my list'}
              </Button>
            )}
            {isOffered && (
              <Button
                size="xs"
                loading={takeOver.isPending}
                onClick={() =>
                  kind.isMovedByTakeOver === true ? leaveAfter(takeOver, undefined, onGone) : takeOver.mutate()
                }
              >
                Accept transfer
              </Button>
            )}
          </Group>
        </Group>
        {through !== undefined && <GroupShareNote through={through} />}
      </Stack>
    </Alert>
  )
}
