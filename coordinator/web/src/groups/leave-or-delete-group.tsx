import { Button, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { Group } from '@muster/protocol/wire/accounts/groups.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { IconLogout, IconTrash } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { api } from '../api/api.ts'
import { leaveAfter } from '../api/gone.ts'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useGroupChange } from './group-queries.ts'

interface LeaveOrDeleteGroupProps {
  readonly group: Group
  /** Username of the current user. */
  readonly login: string
}

/** Button and dialog that delete the group (for its owner) or leave it (for other members). */
export function LeaveOrDeleteGroup({ group, login }: LeaveOrDeleteGroupProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const navigate = useNavigate()
  const isOwner = group.owner === login
  const end = useGroupChange(() => (isOwner ? api.groups.remove(group.id) : api.groups.removeMember(group.id, login)))
  const label = isOwner ? 'Delete' : 'Leave'
  return (
    <>
      <Button
        variant="light"
        color="red"
        leftSection={isOwner ? <IconTrash size={16} /> : <IconLogout size={16} />}
        onClick={dialog.open}
      >
        {label}
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title={`${label} ${referenceOf(group)}?`}>
        <Stack>
          {end.error !== null && <ProblemAlert error={end.error} />}
          <Text size="sm">
            {isOwner
              ? 'Members immediately lose access to everything shared with the group. Shared items stay with their owners.'
              : 'You immediately lose access to everything shared with the group. To rejoin, you need a new invitation.'}
          </Text>
          <CancelOr onCancel={dialog.close}>
            <Button
              color="red.9"
              loading={end.isPending}
              onClick={() => leaveAfter(end, undefined, () => navigate({ to: '/groups' }))}
            >
              {label} this group
            </Button>
          </CancelOr>
        </Stack>
      </Dialog>
    </>
  )
}
