import { Alert, Badge, Button, CloseButton, Code, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { formatKey } from '@muster/clusters/definition/format-users.ts'
import { changeUsers } from '@muster/clusters/deploy/change-users.ts'
import { readCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { keyAccessPrompt, withoutKey, withoutUser, withUser } from '@muster/clusters/planning/plan-users.ts'
import { findLogins, formatLogin, isSimulated, SIMULATED_MACHINES } from '@muster/clusters/status/logins.ts'
import { rolloutOf } from '@muster/clusters/status/rollout.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Roster, UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { LinkNotice } from '../../orders/link-notice.tsx'
import { ensureOwner } from '../../orders/owner-query.ts'
import { Dialog } from '../../shell/dialog.tsx'
import { CancelOr } from '../../shell/form.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'
import { QueryView } from '../../shell/query-view.tsx'
import { TypedConfirmation } from '../../shell/typed-confirmation.tsx'
import { useDeployment } from '../use-deployment.ts'
import { UserForm, type UserValues } from './user-form.tsx'

/** Maximum number of machines that are listed with their reasons. */
const MAX_LISTED = 10

/** The Users tab: who can log in, and how far the machines are with the last change. */
export function UsersTab({ cluster }: { readonly cluster: Cluster }) {
  const deployment = useDeployment(cluster)
  return (
    <QueryView query={deployment} what="deployment">
      {(data) =>
        data?.state === 'running' ? (
          <Users cluster={cluster} deployment={data} />
        ) : (
          <Text size="sm">
            Users can be added once the cluster is running, or listed under “users” in its definition.
          </Text>
        )
      }
    </QueryView>
  )
}

interface UsersProps {
  readonly cluster: Cluster
  readonly deployment: Deployment
}

type RosterChange = (roster: Roster | undefined) => Roster

/** A change that is waiting for confirmation. */
interface Proposal {
  /** The label of the confirming button, and the dialog's title. */
  readonly action: string
  readonly text: string
  readonly apply: RosterChange
  readonly onApplied?: () => void
}

function Users({ cluster, deployment }: UsersProps) {
  const { roster, change } = useRoster(cluster, deployment.revision)
  const [leaving, setLeaving] = useState<string>()
  const [proposal, setProposal] = useState<Proposal>()
  const [login] = findLogins(cluster.definition, deployment)
  const admins = roster.data?.users.filter(({ admin }) => admin).map(({ name }) => name) ?? []
  const close = () => setLeaving(undefined)
  const apply = ({ apply, onApplied }: Pick<Proposal, 'apply' | 'onApplied'>) => {
    setProposal(undefined)
    change.mutate(apply, { onSuccess: () => onApplied?.() })
  }
  const add = (user: UserValues, clear: () => void) => {
    const addition = { apply: (before: Roster | undefined) => withUser(before, user), onApplied: clear }
    const text = roster.data && keyAccessPrompt(roster.data, user.name, user.keys)
    if (text === undefined) apply(addition)
    else setProposal({ ...addition, action: 'Give access', text })
  }
  const setRole = (name: string, admin: boolean) => {
    const role = { apply: (before: Roster | undefined) => withUser(before, { name, admin }) }
    if (admins.join() === name) setProposal({ ...role, action: 'Revoke sudo', text: formatOnlyAdmin(name) })
    else apply(role)
  }
  const removeKey = (name: string, key: string) =>
    setProposal({
      action: 'Remove key',
      text: `Remove ${formatKey(key)} from ${name}? Open sessions continue, and keys in ~/.ssh/authorized_keys still work.`,
      apply: (before) => withoutKey(before, name, key),
    })
  return (
    <Stack component="section" maw={720} aria-label="Users">
      <LinkNotice />
      <Text size="sm" className="breakable">
        Each user has an account on every machine.{' '}
        {login !== undefined &&
          isSimulated(login) &&
          `Nobody can log in to this cluster, though. ${SIMULATED_MACHINES}`}
        {login !== undefined && !isSimulated(login) && (
          <>
            They log in with <Code>{formatLogin(login, 'NAME')}</Code>. For invitations that set up ssh and Muster on
            their laptops, run <Code>muster cluster user list {referenceOf(cluster)} --invitations</Code>.
          </>
        )}
      </Text>
      {change.error !== null && leaving === undefined && <ProblemAlert error={change.error} />}
      {change.data !== undefined && <Rollout deployment={deployment} revision={change.data.revision} />}
      <QueryView query={roster} what="users">
        {({ users, former }) => (
          <>
            {users.map((user) => (
              <UserCard
                key={user.name}
                user={user}
                onRole={(admin) => setRole(user.name, admin)}
                onRemoveKey={(key) => removeKey(user.name, key)}
                onRemove={() => setLeaving(user.name)}
              />
            ))}
            {former.length > 0 && (
              <Text size="sm" c="dimmed">
                Removed, with their files and uids kept: {former.map(({ name }) => name).join(', ')}
              </Text>
            )}
            <Title order={2}>Add a user or a key</Title>
            <UserForm isPending={change.isPending} onSubmit={add} />
          </>
        )}
      </QueryView>
      <Dialog
        isOpen={proposal !== undefined}
        onClose={() => setProposal(undefined)}
        title={proposal === undefined ? '' : `${proposal.action}?`}
      >
        {proposal !== undefined && (
          <Stack>
            <Text size="sm" className="breakable">
              {proposal.text}
            </Text>
            <CancelOr onCancel={() => setProposal(undefined)}>
              <Button onClick={() => apply(proposal)}>{proposal.action}</Button>
            </CancelOr>
          </Stack>
        )}
      </Dialog>
      <Dialog isOpen={leaving !== undefined} onClose={close} title="Remove this user?">
        <TypedConfirmation
          name={leaving ?? ''}
          action="Remove user"
          isPending={change.isPending}
          error={change.error}
          onCancel={close}
          onConfirm={() => change.mutate((before) => withoutUser(before, leaving ?? ''), { onSuccess: close })}
        >
          <Text size="sm">
            The account is locked on every machine, its sessions end, and its jobs are canceled. Its files are kept.
          </Text>
          {leaving !== undefined && admins.includes(leaving) && (
            <Alert color="yellow" variant="light">
              {admins.length === 1 && `${formatOnlyAdmin(leaving)} `}An admin was root on the machines. If you no longer
              trust them, replace the machines and rotate the cluster secrets.
            </Alert>
          )}
        </TypedConfirmation>
      </Dialog>
    </Stack>
  )
}

function formatOnlyAdmin(name: string): string {
  return `${name} is the only admin, so nobody will be able to run sudo.`
}

interface UserCardProps {
  readonly user: UserAccount
  readonly onRole: (admin: boolean) => void
  readonly onRemoveKey: (key: string) => void
  readonly onRemove: () => void
}

function UserCard({ user: { name, uid, admin, keys }, onRole, onRemoveKey, onRemove }: UserCardProps) {
  return (
    <Paper withBorder p="sm" role="group" aria-label={name}>
      <Group justify="space-between">
        <Stack gap={2} flex="1 1 200px" miw={0}>
          <Group gap="xs">
            <Text fw={700}>{name}</Text>
            {admin && <Badge variant="default">admin</Badge>}
          </Group>
          <Text size="xs" c="dimmed">
            uid {uid}
            {keys.length === 0 && ', no key'}
          </Text>
          {keys.map((key) => (
            <Group key={key} gap="xs" wrap="nowrap">
              <Text size="xs" c="dimmed" className="breakable">
                {formatKey(key)}
              </Text>
              {keys.length > 1 && (
                <CloseButton aria-label={`Remove the key ${formatKey(key)}`} onClick={() => onRemoveKey(key)} />
              )}
            </Group>
          ))}
        </Stack>
        <Button size="xs" variant="default" onClick={() => onRole(!admin)}>
          {admin ? 'Revoke sudo' : 'Make admin'}
        </Button>
        <Button size="xs" variant="light" color="red" aria-label={`Remove ${name}`} onClick={onRemove}>
          Remove
        </Button>
      </Group>
    </Paper>
  )
}

function Rollout({ deployment, revision }: { readonly deployment: Deployment; readonly revision: number }) {
  const machines = rolloutOf(deployment, revision)
  const behind = machines.filter(({ state }) => state !== 'applied')
  const color = behind.length === 0 ? 'green' : behind.some(({ state }) => state === 'failed') ? 'red' : 'blue'
  const count = `${machines.length - behind.length} of ${formatCount(machines.length, 'machine')}`
  return (
    <Alert color={color} variant="light" role="status" title={`The change is in effect on ${count}`}>
      {behind.slice(0, MAX_LISTED).map(({ name, reason }) => (
        <Text key={name} size="sm" className="breakable">
          {name}: {reason}
        </Text>
      ))}
    </Alert>
  )
}

function useRoster(cluster: Cluster, revision: number) {
  const queries = useQueryClient()
  const client = async () => (await ensureOwner(queries)).client
  return {
    roster: useQuery({
      queryKey: ['clusters', 'users', cluster.id, revision],
      queryFn: async ({ signal }): Promise<Roster> =>
        (await readCluster(await client(), cluster, { signal })).deployment?.state.roster ?? { users: [], former: [] },
      placeholderData: (previous) => previous,
    }),
    change: useMutation({
      mutationFn: async (change: RosterChange) =>
        await changeUsers(await client(), cluster, change, { now: Date.now() }),
      onSuccess: () => queries.invalidateQueries({ queryKey: ['clusters'] }),
    }),
  }
}
