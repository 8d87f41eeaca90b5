import { Alert, Button, Group, Stack, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { guestsOf } from '@muster/clusters/planning/cloud-guests.ts'
import type { CloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { IconUsers } from '@tabler/icons-react'
import { useNavigate } from '@tanstack/react-router'
import { type FormEvent, useState } from 'react'
import { useDeclineCloudOffer } from '../api/cloud-mutations.ts'
import { leaveAfter } from '../api/gone.ts'
import { Dialog } from '../shell/dialog.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useOfferCloud, useTakeOfferBack, useTakeOverCloud } from './use-cloud-users.ts'

interface HandOverCloudProps {
  readonly cloudId: string
  /** Undefined while its owner is read, too. */
  readonly users: Pick<CloudUsers, 'heir' | 'declined'> | undefined
}

/** Button and dialog that offer a cloud to somebody; then, to whom it is offered. */
export function HandOverCloud({ cloudId, users: { heir, declined } = NOBODY }: HandOverCloudProps) {
  const [isOpen, dialog] = useDisclosure(false)
  if (heir !== undefined) {
    const hasDeclined = declined.some(({ accountId, right }) => accountId === heir.accountId && right === 'own')
    return <Offered cloudId={cloudId} login={heir.login} hasDeclined={hasDeclined} />
  }
  return (
    <Group>
      <Button variant="default" size="xs" onClick={dialog.open}>
        Transfer ownership…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Transfer this cloud">
        <OfferForm cloudId={cloudId} onClose={dialog.close} />
      </Dialog>
    </Group>
  )
}

const NOBODY = { heir: undefined, declined: [] }

interface OfferedProps {
  readonly cloudId: string
  readonly login: string
  readonly hasDeclined: boolean
}

function Offered({ cloudId, login, hasDeclined }: OfferedProps) {
  const takeBack = useTakeOfferBack(cloudId)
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

function OfferForm({ cloudId, onClose }: { readonly cloudId: string; readonly onClose: () => void }) {
  const [name, setName] = useState('')
  const offer = useOfferCloud(cloudId)
  const login = name.trim()
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (login !== '') offer.mutate(login, { onSuccess: onClose })
  }
  return (
    <form onSubmit={submit}>
      <Stack>
        {offer.error !== null && <ProblemAlert error={offer.error} />}
        <Text size="sm">
          Nothing changes until the new owner accepts. You then lose access, as does everyone you shared the cloud with
          here. Users listed in the agent’s config file keep their access. Delete your own clusters in this cloud first.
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
          The agent and its credentials stay on their current host. Let the new owner know where it is.
        </Text>
        <Group justify="flex-end">
          <Button variant="default" onClick={onClose}>
            Cancel
          </Button>
          <Button type="submit" loading={offer.isPending} disabled={login === ''}>
            Request transfer
          </Button>
        </Group>
      </Stack>
    </form>
  )
}

/** For the one to whom a cloud is offered; nothing for all others. */
export function CloudCatalog({ cloud }: { readonly cloud: Cloud }) {
  const takeOver = useTakeOverCloud(cloud.id)
  const decline = useDeclineCloudOffer(cloud.id)
  const navigate = useNavigate()
  if (cloud.transferVersion === undefined) return null
  // Whoever may use it stays here.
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
            If you accept, the agent trusts only your browsers and CLIs, and you pay for its machines. Request access to
            the agent’s host as well.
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
