import { Button, Group, Stack } from '@mantine/core'
import type { DeviceKind } from '@muster/protocol/wire/accounts.ts'
import { useQuery } from '@tanstack/react-query'
import { useApproveDevice } from '../api/account-mutations.ts'
import { identitiesQuery } from '../api/queries.ts'
import { ConfirmOwner } from '../settings/confirm-owner.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface ApproveDeviceProps {
  readonly code: string
  readonly kind: DeviceKind
  readonly onApproved: () => void
  readonly onCancel: () => void
}

/** Approves a code. What changes the account itself needs a confirmation first, in case somebody else uses this browser. */
export function ApproveDevice({ code, kind, onApproved, onCancel }: ApproveDeviceProps) {
  const approve = useApproveDevice()
  const { data: identities } = useQuery({ ...identitiesQuery, enabled: kind === 'command' })
  const submit = () => approve.mutate(code, { onSuccess: onApproved })
  return (
    <Stack>
      {approve.error !== null && <ProblemAlert error={approve.error} />}
      {kind === 'command' && identities?.isConfirmed === false ? (
        <ConfirmOwner
          identities={identities}
          action="Approve"
          page={`/device?code=${encodeURIComponent(code)}`}
          onConfirmed={submit}
          onCancel={onCancel}
        />
      ) : (
        <Group justify="flex-end">
          <Button variant="default" onClick={onCancel}>
            Cancel
          </Button>
          <Button
            loading={approve.isPending}
            disabled={kind === 'command' && identities === undefined}
            onClick={submit}
          >
            Approve
          </Button>
        </Group>
      )}
    </Stack>
  )
}
