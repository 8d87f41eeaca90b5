import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { admitGuests, readGuests, renewGuests, type UserAccess } from '@muster/protocol/orders/guests.ts'
import type { StaleReason } from '@muster/protocol/orders/seen-lists.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import type { Guest } from '@muster/protocol/wire/machines/machine-access.ts'
import { IconKey } from '@tabler/icons-react'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useDeclineAccess } from '../api/machine-mutations.ts'
import type { Owner } from '../orders/owner-query.ts'
import { SignAgain } from '../orders/sign-again.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface GuestKeysProps {
  readonly owner: Owner
  readonly machineId: string
}

/** Shows which other users' keys a machine trusts, and lets the owner approve new ones. */
export function GuestKeys({ owner, machineId }: GuestKeysProps) {
  const { data } = useQuery({
    queryKey: ['machines', 'access', machineId],
    queryFn: ({ signal }) => readGuests(owner.client, machineId, signal),
    // Poll, because no event is emitted when another user adds a browser.
    refetchInterval: 30_000,
  })
  const { users = [], former = [] } = data ?? {}
  if (data?.staleReason !== undefined) {
    return <DoubtfulGuests owner={owner} machineId={machineId} staleReason={data.staleReason} guests={data.void} />
  }
  return (
    <>
      {former.length > 0 && (
        <FormerGuests owner={owner} machineId={machineId} logins={former.map(({ login }) => login)} />
      )}
      {users
        .filter(({ waiting }) => waiting.length > 0)
        .map((user) =>
          user.isDeclined === true ? (
            <DeclinedUser key={user.accountId} owner={owner} machineId={machineId} user={user} />
          ) : (
            <WaitingUser key={user.accountId} owner={owner} machineId={machineId} user={user} />
          ),
        )}
      {users
        .filter(({ admitted }) => admitted.length > 0)
        .map(({ accountId, login, admitted }) => (
          <Text key={accountId} size="sm" className="breakable">
            The machine trusts <b>{login}</b>: {formatClients(admitted)}.
          </Text>
        ))}
      {users
        .filter(({ clients }) => clients.length === 0)
        .map(({ accountId, login }) => (
          <Text key={accountId} size="sm">
            <b>{login}</b> must open this machine’s page once. You can then approve their browser here.
          </Text>
        ))}
    </>
  )
}

/**
 * Signs an updated guest list. The mutation's argument is the account whose new keys are approved, or undefined to
 * approve none.
 */
function useAdmit({ owner, machineId }: GuestKeysProps) {
  const queries = useQueryClient()
  return useMutation({
    mutationFn: (accountId: string | undefined) =>
      admitGuests(owner.client, machineId, (user) => user.accountId === accountId),
    onSettled: () => queries.invalidateQueries({ queryKey: ['machines'] }),
  })
}

interface DoubtfulGuestsProps extends GuestKeysProps {
  readonly staleReason: StaleReason
  readonly guests: readonly Guest[]
}

/** Asks the owner to re-sign a guest list that may differ from the machine's. No one can be approved until then. */
function DoubtfulGuests({ owner, machineId, staleReason, guests }: DoubtfulGuestsProps) {
  const queries = useQueryClient()
  const renew = useMutation({
    mutationFn: (logins: readonly string[]) =>
      renewGuests(owner.client, machineId, ({ login }) => logins.includes(login)),
    onSettled: () => queries.invalidateQueries({ queryKey: ['machines'] }),
  })
  return (
    <SignAgain
      what="The access list"
      staleReason={staleReason}
      follower="machine"
      names={guests.map(({ login }) => login)}
      isPending={renew.isPending}
      error={renew.error}
      onSign={renew.mutate}
    />
  )
}

/**
 * Prompts the owner to remove former users' keys. The coordinator already blocks their orders, but the machine should
 * stop trusting them too.
 */
function FormerGuests({ logins, ...props }: GuestKeysProps & { readonly logins: readonly string[] }) {
  const admit = useAdmit(props)
  return (
    <Alert color="yellow" variant="light" icon={<IconKey />} title="The machine still trusts former users’ keys">
      <Stack gap="xs">
        {admit.error !== null && <ProblemAlert error={admit.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px" className="breakable">
            Access was revoked for {logins.join(', ')}.
          </Text>
          <Button size="xs" variant="default" loading={admit.isPending} onClick={() => admit.mutate(undefined)}>
            Remove keys
          </Button>
        </Group>
      </Stack>
    </Alert>
  )
}

interface UserProps extends GuestKeysProps {
  readonly user: UserAccess
}

function WaitingUser({ user, ...props }: UserProps) {
  const { accountId, login, waiting, through } = user
  const groups = through.filter((name) => name !== login)
  const admit = useAdmit(props)
  const decline = useDeclineAccess(props.machineId)
  return (
    <Alert color="blue" variant="light" icon={<IconKey />} title={`${login} is waiting for approval`}>
      <Stack gap="xs">
        {admit.error !== null && <ProblemAlert error={admit.error} />}
        {decline.error !== null && <ProblemAlert error={decline.error} />}
        <Group justify="space-between">
          <Text size="sm" flex="1 1 260px" className="breakable">
            {groups.length > 0 && `Member of ${groups.join(', ')}, using `}
            {formatClients(waiting)}. To verify, ask {login} for the key shown in their settings.
          </Text>
          <Group gap="xs">
            <Button
              size="xs"
              variant="default"
              aria-label={`Decline ${login}`}
              loading={decline.isPending}
              onClick={() => decline.mutate(accountId)}
            >
              Decline
            </Button>
            <Button size="xs" loading={admit.isPending} onClick={() => admit.mutate(accountId)}>
              Approve {login}
            </Button>
          </Group>
        </Group>
      </Stack>
    </Alert>
  )
}

/** Keeps a declined user visible, so that the owner can still approve them. */
function DeclinedUser({ user: { accountId, login }, ...props }: UserProps) {
  const admit = useAdmit(props)
  return (
    <Stack gap="xs">
      {admit.error !== null && <ProblemAlert error={admit.error} />}
      <Group justify="space-between">
        <Text size="sm" flex="1 1 260px" className="breakable" role="status">
          You declined <b>{login}</b>. They can see this and request access again.
        </Text>
        <Button size="xs" variant="default" loading={admit.isPending} onClick={() => admit.mutate(accountId)}>
          Approve {login}
        </Button>
      </Group>
    </Stack>
  )
}

function formatClients(clients: readonly Client[]): string {
  return clients.map(({ name, signing }) => `${name} (key ${signing.slice(0, 8)})`).join(', ')
}
