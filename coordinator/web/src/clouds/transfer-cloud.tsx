import { Alert, Button, Group, Stack, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { guestsOf } from '@muster/clusters/sharing/cloud-guests.ts'
import type { CloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconUsers } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { type FormEvent, useState } from 'react'
import { useDeclineTransfer } from '../api/cloud-mutations.ts'
import { leaveAfter } from '../api/gone.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useAcceptTransfer, useCancelTransfer, useRequestTransfer } from './use-cloud-users.ts'

interface TransferCloudProps {
  readonly cloudId: string
  /** Undefined while loading. */
  readonly users: Pick<CloudUsers, 'heir' | 'declined'> | undefined
}

/** Button and dialog for requesting an ownership transfer. Shows the status instead once a transfer is pending. */
export function TransferCloud({ cloudId, users: { heir, declined } = NOBODY }: TransferCloudProps) {
  const [isOpen, dialog] = useDisclosure(false)
  if (heir !== undefined) {
    const hasDeclined = declined.some(({ accountId, right }) => accountId === heir.accountId && right === 'own')
    return <PendingTransfer cloudId={cloudId} login={heir.login} hasDeclined={hasDeclined} />
  }
  return (
    <Group>
      <Button variant="default" size="xs" onClick={dialog.open}>
        Transfer ownership…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Transfer this cloud">
        <TransferForm cloudId={cloudId} onClose={dialog.close} />
      </Dialog>
    </Group>
  )
}

const NOBODY = { heir: undefined, declined: [] }

interface PendingTransferProps {
  readonly cloudId: string
  readonly login: string
  readonly hasDeclined: boolean
}

function PendingTransfer({ cloudId, login, hasDeclined }: PendingTransferProps) {
  const takeBack = useCancelTransfer(cloudId)
  return (
    <Stack gap="xs">
      {takeBack.error !== null && <ProblemAlert error={takeBack.error} />}
      <Group justify="space-between">
        <Text size="sm" className="breakable">
          {hasDeclined ? (
            <>
              <b>{login}</b> declined the transfer. You are still the owner.
            </>
          ) : (
            <>
              Waiting for <b>{login}</b> to accept the transfer.
            </>
          )}
        </Text>
        <Button size="xs" variant="default" loading={takeBack.isPending} onClick={() => takeBack.mutate()}>
          Cancel transfer
        </Button>
      </Group>
    </Stack>
  )
}

function TransferForm({ cloudId, onClose }: { readonly cloudId: string; readonly onClose: () => void }) {
  const [name, setName] = useState('')
  const transfer = useRequestTransfer(cloudId)
  const login = name.trim()
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (login !== '') transfer.mutate(login, { onSuccess: onClose })
  }
  return (
    <form onSubmit={submit}>
      <Stack>
        {transfer.error !== null && <ProblemAlert error={transfer.error} />}
        <Text size="sm">
          Nothing changes until the new owner accepts. You and everyone you shared the cloud with then lose access,
          except users listed in the agent’s config file. Delete your own clusters in this cloud first.
        </Text>
        <TextInput
          label="Username"
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
          autoComplete="off"
          autoCapitalize="none"
          spellCheck={false}
          data-autofocus
        />
        <Text size="sm" c="dimmed">
          The agent and its credentials stay on their current host. Let the new owner know which host that is.
        </Text>
        <Group justify="flex-end">
          <Button variant="default" onClick={onClose}>
            Cancel
          </Button>
          <Button type="submit" loading={transfer.isPending} disabled={login === ''}>
            Request transfer
          </Button>
        </Group>
      </Stack>
    </form>
  )
}

/** Lets the recipient of a pending transfer accept or decline it. Renders nothing for other users. */
export function IncomingTransfer({ cloud }: { readonly cloud: Cloud }) {
  const takeOver = useAcceptTransfer(cloud.id)
  const decline = useDeclineTransfer(cloud.id)
  const navigate = useNavigate()
  if (cloud.transferVersion === undefined) return null
  // Users who still have access to the cloud stay on this page.
  const leave = () => (guestsOf(cloud, undefined).length === 0 ? navigate({ to: '/clouds' }) : undefined)
  return (
    <Alert
      color="blue"
      variant="light"
      icon={<IconUsers />}
      title={`${cloud.owner} wants to transfer this cloud to you`}
    >
      <Stack gap="xs">
        {takeOver.error !== null && <ProblemAlert error={takeOver.error} />}
        {decline.error !== null && <ProblemAlert error={decline.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            If you accept, the agent trusts only your browsers and CLIs, and you pay for the cloud’s machines. Ask the
            current owner for access to the agent’s host as well.
          </Text>
          <Group gap="xs">
            <Button
              size="xs"
              variant="default"
              loading={decline.isPending}
              onClick={() => leaveAfter(decline, undefined, leave)}
            >
              Decline
            </Button>
            <Button size="xs" loading={takeOver.isPending} onClick={() => takeOver.mutate()}>
              Accept transfer
            </Button>
          </Group>
        </Group>
      </Stack>
    </Alert>
  )
}
