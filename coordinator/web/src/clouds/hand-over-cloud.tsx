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
        Hand it over…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Hand this cloud over">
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
              <b>{login}</b> has declined to take it over. It stays yours.
            </>
          ) : (
            <>
              You offer it to <b>{login}</b>, who can take it over now.
            </>
          )}
        </Text>
        <Button size="xs" variant="default" loading={takeBack.isPending} onClick={() => takeBack.mutate()}>
          Take the offer back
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
          Nothing changes until the other one takes it over. Then you have nothing of it any more, and neither have
          those whom you let in here; whoever stands in the file of the agent stays. Delete your own clusters there
          before.
        </Text>
        <TextInput
          label="Sign-in name"
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
          autoComplete="off"
          autoCapitalize="none"
          spellCheck={false}
          data-autofocus
        />
        <Text size="sm" c="dimmed">
          The agent and the credentials stay on their host: tell the new owner where that is.
        </Text>
        <Group justify="flex-end">
          <Button variant="default" onClick={onClose}>
            Cancel
          </Button>
          <Button type="submit" loading={offer.isPending} disabled={login === ''}>
            Offer it
          </Button>
        </Group>
      </Stack>
    </form>
  )
}

/** For the one to whom a cloud is offered; nothing for all others. */
export function CloudOffer({ cloud }: { readonly cloud: Cloud }) {
  const takeOver = useTakeOverCloud(cloud.id)
  const decline = useDeclineCloudOffer(cloud.id)
  const navigate = useNavigate()
  if (cloud.offer === undefined) return null
  // Whoever may use it stays here.
  const leave = () => (guestsOf(cloud, undefined).length === 0 ? navigate({ to: '/clouds' }) : undefined)
  return (
    <Alert color="blue" variant="light" icon={<IconUsers />} title={`${cloud.owner} offers you to take this over`}>
      <Stack gap="xs">
        {takeOver.error !== null && <ProblemAlert error={takeOver.error} />}
        {decline.error !== null && <ProblemAlert error={decline.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px">
            Then its agent takes the word of your browsers and command lines alone, and its machines are at your cost.
            Ask for access to its host, too.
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
              Take it over
            </Button>
          </Group>
        </Group>
      </Stack>
    </Alert>
  )
}
