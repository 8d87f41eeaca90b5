import { Button, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { IconBan } from '@tabler/icons-react'
import { useRevokeMember } from '../../api/cluster-mutations.ts'
import { Dialog } from '../../shell/dialog.tsx'
import { TypedConfirmation } from '../../shell/typed-confirmation.tsx'

interface RevokeMemberProps {
  readonly clusterId: string
  readonly member: Pick<MeshMember, 'name' | 'cloud' | 'peer'>
  readonly onRevoked: () => void
}

/** Button and dialog that revoke a member. */
export function RevokeMember({ clusterId, member, onRevoked }: RevokeMemberProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const revoke = useRevokeMember(clusterId)
  const name = member.name
  return (
    <>
      <Button variant="light" color="red" leftSection={<IconBan size={16} />} onClick={dialog.open}>
        Remove from cluster
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Remove this member?">
        <TypedConfirmation
          name={name}
          action="Revoke"
          isPending={revoke.isPending}
          error={revoke.error}
          onCancel={dialog.close}
          onConfirm={() => revoke.mutate(member.peer, { onSuccess: onRevoked })}
        >
          <Text size="sm">
            The cluster will reject {name} in {member.cloud} permanently and stop using its services. The machine itself
            keeps running. Another machine can take its slot.
          </Text>
        </TypedConfirmation>
      </Dialog>
    </>
  )
}
