import { Alert, Anchor, Button, Group, Stack, Text } from '@mantine/core'
import { canSendOrdersTo } from '@muster/protocol/orders/followers.ts'
import { isProvenGroup } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconKey } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { useRequestAccess } from '../api/machine-mutations.ts'
import type { Owner } from '../orders/owner-query.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { ShowPin } from './show-pin.tsx'

interface MachineAccessProps {
  readonly owner: Owner
  readonly machine: Machine
  readonly children: ReactNode
}

interface ApprovalNeededProps extends Pick<MachineAccessProps, 'owner' | 'machine'> {
  /** Username of the machine's owner. */
  readonly of: string
}

/** Explains how to get access to another user's machine. */
function ApprovalNeeded({ owner, machine, of }: ApprovalNeededProps) {
  const { accessRequest, through = '' } = machine
  const key = (
    <>
      This browser’s key starts with <b>{owner.client.party.keys.signing.slice(0, 8)}</b>.
    </>
  )
  const isDeclined = accessRequest === 'declined'
  return (
    <Alert
      color="blue"
      variant="light"
      icon={<IconKey />}
      title={isDeclined ? `${of} declined your request` : `${of} must approve this browser`}
    >
      {/* The owner cannot list the members of an identity provider group, so each member must request access. */}
      {isDeclined || accessRequest === 'waiting' || isProvenGroup(through) ? (
        <RequestAccess machine={machine} of={of}>
          {key}
        </RequestAccess>
      ) : (
        <Text size="sm">
          Ask {of} to approve it on this machine’s page. {key}
        </Text>
      )}
    </Alert>
  )
}

function RequestAccess({
  machine,
  of,
  children,
}: Omit<ApprovalNeededProps, 'owner'> & { readonly children: ReactNode }) {
  const request = useRequestAccess(machine.id)
  const messages = {
    waiting: `Your request was sent to ${of}.`,
    declined: `If you still need this machine, contact ${of} and request access again.`,
    none: `You can apply contexts once ${of} approves your request.`,
  }
  return (
    <Stack gap="xs">
      {request.error !== null && <ProblemAlert error={request.error} />}
      <Group justify="space-between">
        <Text size="sm" flex="1 1 260px" role="status">
          {messages[machine.accessRequest ?? 'none']} {children}
        </Text>
        {machine.accessRequest !== 'waiting' && (
          <Button size="xs" loading={request.isPending} onClick={() => request.mutate()}>
            {machine.accessRequest === 'declined' ? 'Request again' : 'Request access'}
          </Button>
        )}
      </Group>
    </Stack>
  )
}

/** Renders its children if the machine trusts this browser, and otherwise explains how to get access. */
export function MachineAccess({ owner, machine, children }: MachineAccessProps) {
  if (canSendOrdersTo(owner.client, machine)) return children
  if (machine.owner !== undefined) return <ApprovalNeeded owner={owner} machine={machine} of={machine.owner} />
  return (
    <Alert color="blue" variant="light" icon={<IconKey />} title="This machine does not trust this browser yet">
      <Stack gap="xs">
        {machine.keys !== undefined && (
          <Text size="sm">
            It was paired from another browser or CLI. Authorize this browser from there, using the link in your{' '}
            <Anchor size="sm" renderRoot={(props) => <Link to="/settings" hash="clients" {...props} />}>
              settings
            </Anchor>
            . All your machines will then trust it.
          </Text>
        )}
        <ShowPin machine={machine} />
      </Stack>
    </Alert>
  )
}
