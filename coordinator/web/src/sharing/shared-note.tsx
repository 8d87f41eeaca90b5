import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { IconUsers } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { leaveAfter } from '../api/gone.ts'
import { sessionQuery } from '../api/queries.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { formatRight } from './format-right.ts'
import { GroupShareNote } from './group-share-note.tsx'
import type { Shareable, SharedKind } from './shared-kind.ts'
import { useAcceptShareTransfer, useUnshare } from './use-shares.ts'

interface SharedNoteProps {
  readonly kind: SharedKind
  readonly thing: Shareable
  /** Called after the user gives up access or the resource's URL changes. */
  readonly onGone: () => void
}

/** Shows who owns a shared resource and the user's permission. Renders nothing for the owner. */
export function SharedNote({ kind, thing, onGone }: SharedNoteProps) {
  const { data: session } = useQuery(sessionQuery)
  const takeOver = useAcceptShareTransfer(kind, thing.id)
  const giveBack = useUnshare(kind, thing.id)
  const { owner, right, through } = thing
  if (owner === undefined || right === undefined) return null
  const isTransferPending = right === 'own'
  return (
    <Alert
      color="blue"
      variant="light"
      icon={<IconUsers />}
      title={
        isTransferPending
          ? `${owner} wants to transfer ownership to you`
          : `Shared by ${owner}${through === undefined ? '' : ` with ${through}`}`
      }
    >
      <Stack gap="xs">
        {takeOver.error !== null && <ProblemAlert error={takeOver.error} />}
        {giveBack.error !== null && <ProblemAlert error={giveBack.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            {isTransferPending ? kind.transferNote : `You can ${formatRight(right)} it.`}
          </Text>
          <Group gap="xs">
            {session && through === undefined && (
              <Button
                size="xs"
                variant="default"
                loading={giveBack.isPending}
                onClick={() => leaveAfter(giveBack, session.account.login, onGone)}
              >
                {isTransferPending ? 'Decline' : 'Remove from my list'}
              </Button>
            )}
            {isTransferPending && (
              <Button
                size="xs"
                loading={takeOver.isPending}
                onClick={() =>
                  kind.movesOnTransfer === true ? leaveAfter(takeOver, undefined, onGone) : takeOver.mutate()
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
