import { Button, Group as Row, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { Group } from '@muster/protocol/wire/groups.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { IconLogout, IconTrash } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { api } from '../api/api.ts'
import { leaveAfter } from '../api/gone.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useGroupChange } from './group-queries.ts'

interface EndGroupProps {
  readonly group: Group
  /** Of the person who looks. */
  readonly login: string
}

/** Button and dialog that delete a group of one's own, or leave that of somebody else. */
export function EndGroup({ group, login }: EndGroupProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const navigate = useNavigate()
  const isOwner = group.owner === login
  const end = useGroupChange(() => (isOwner ? api.groups.remove(group.id) : api.groups.removeMember(group.id, login)))
  const word = isOwner ? 'Delete' : 'Leave'
  return (
    <>
      <Button
        variant="light"
        color="red"
        leftSection={isOwner ? <IconTrash size={16} /> : <IconLogout size={16} />}
        onClick={dialog.open}
      >
        {word}
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title={`${word} ${referenceOf(group)}?`}>
        <Stack>
          {end.error !== null && <ProblemAlert error={end.error} />}
          <Text size="sm">
            {isOwner
              ? 'Members immediately lose access to everything shared with the group. Shared items stay with their owners.'
              : 'You immediately lose access to everything shared with the group. To rejoin, you need a new invitation.'}
          </Text>
          <Row justify="flex-end">
            <Button variant="default" onClick={dialog.close}>
              Cancel
            </Button>
            <Button
              color="red.9"
              loading={end.isPending}
              onClick={() => leaveAfter(end, undefined, () => navigate({ to: '/groups' }))}
            >
              {word} this group
            </Button>
          </Row>
        </Stack>
      </Dialog>
    </>
  )
}
