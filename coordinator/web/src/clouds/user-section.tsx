import { Button, Code, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { formatPrice } from '@muster/clusters/costs/format-costs.ts'
import { formatAllowance, formatUsage } from '@muster/clusters/planning/format-catalog.ts'
import { type CloudGuest, type GuestState, guestsOf } from '@muster/clusters/sharing/cloud-guests.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { SignAgain } from '../orders/sign-again.tsx'
import { GroupShareNote } from '../sharing/group-share-note.tsx'
import { HelpLink } from '../shell/help-link.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { RemoveSharedCloud } from './remove-shared-cloud.tsx'
import { ShareCloud } from './share-cloud.tsx'
import { useCloudUsers, useRenewUsers, useUnshareCloud } from './use-cloud-users.ts'

/**
 * Shows who has access to a cloud, with their limits and current usage. Users other than the owner see only their own
 * row.
 */
export function UserSection({ cloud }: { readonly cloud: Cloud }) {
  const title = cloud.owner === undefined ? 'Access' : 'Your limits'
  if (cloud.owner !== undefined && guestsOf(cloud, undefined).length === 0) return null
  return (
    <Paper component="section" withBorder p="md" aria-label={title}>
      {cloud.owner === undefined ? (
        <OwnUsers cloud={cloud} title={title} />
      ) : (
        <Stack gap="sm">
          <Group justify="space-between">
            <Title order={2}>{title}</Title>
            {cloud.through === undefined && <RemoveSharedCloud cloud={cloud} />}
          </Group>
          <GuestTable label={title} guests={guestsOf(cloud, undefined)} columns={COLUMNS} />
          {cloud.through !== undefined && <GroupShareNote through={cloud.through} />}
        </Stack>
      )}
    </Paper>
  )
}

/** Notes for entries that are not in effect or cannot be edited here. */
const NOTES: Readonly<Partial<Record<GuestState, string>>> = {
  'in-file': 'set in the agent’s config file',
  waiting: 'waiting for the agent to sync',
  ending: 'will be revoked when the agent syncs',
  void: 'must be signed again',
  former: 'access revoked, machines left',
}

const COLUMNS: readonly Column<CloudGuest>[] = [
  {
    label: 'Account',
    isPlain: true,
    cell: ({ account, state, hasDeclined = false }) => (
      <div>
        <Text size="sm" className="breakable">
          {account}
        </Text>
        {hasDeclined && <Text size="xs">declined access</Text>}
        {NOTES[state] !== undefined && (
          <Text size="xs" c="dimmed">
            {NOTES[state]}
          </Text>
        )}
      </div>
    ),
  },
  { label: 'Limits', cell: ({ allowance }) => formatAllowance(allowance) },
  { label: 'Current usage', cell: ({ use }) => formatUse(use) },
  { label: 'Spent this month', cell: ({ use }) => use?.spent.map(formatPrice).join(' and ') || 'no known costs' },
]

function formatUse(use: CloudGuest['use']): string {
  return use === undefined || use.machines + (use.storageGiB ?? 0) === 0 ? 'none' : formatUsage(use)
}

interface GuestTableProps {
  readonly label: string
  readonly guests: readonly CloudGuest[]
  readonly columns: readonly Column<CloudGuest>[]
}

function GuestTable({ label, guests, columns }: GuestTableProps) {
  if (guests.length === 0) return null
  return (
    <RowTable
      label={label}
      columns={columns}
      rows={guests}
      keyOf={({ account }) => account}
      cardsBelow="md"
      spacing="xs"
    />
  )
}

/** The owner's view. It is editable unless the agent's configuration forbids that. */
function OwnUsers({ cloud, title }: { readonly cloud: Cloud; readonly title: string }) {
  const { id, report } = cloud
  const list = useCloudUsers(id)
  const unshare = useUnshareCloud(id)
  const renew = useRenewUsers(id)
  const guests = guestsOf(cloud, list.data)
  const isOpen = report === undefined || report.access !== undefined
  const canChange = isOpen && list.data?.staleReason === undefined
  const change: Column<CloudGuest> = {
    label: 'Actions',
    isPlain: true,
    cell: (guest) =>
      (guest.state === 'open' || guest.state === 'waiting') && (
        <Group gap="xs" wrap="nowrap">
          <ShareCloud cloudId={id} guests={guests} guest={guest} />
          <Button
            size="xs"
            variant="light"
            color="red"
            aria-label={`Stop sharing with ${guest.account}`}
            loading={unshare.isPending && unshare.variables === guest.account}
            onClick={() => unshare.mutate(guest.account)}
          >
            Stop sharing
          </Button>
        </Group>
      ),
  }
  return (
    <Stack gap="sm">
      <Group justify="space-between">
        <Title order={2}>{title}</Title>
        {canChange && <ShareCloud cloudId={id} guests={guests} />}
      </Group>
      <Text size="sm" c="dimmed">
        {guests.length === 0 ? 'Only you have access. ' : 'You and these users and groups have access. '}
        {isOpen ? (
          'Users cannot see each other’s clusters. When you stop sharing, their workers are deleted and their machines with data are stopped.'
        ) : (
          <>
            You cannot add users here because the agent’s config file sets <Code>remote_users = off</Code>, or the agent
            is out of date. Add them in that file instead.{' '}
            <HelpLink document="reference/cloud-agent" about="cloud access" />
          </>
        )}
      </Text>
      {list.error !== null && <ProblemAlert error={list.error} onRetry={() => void list.refetch()} />}
      {unshare.error !== null && <ProblemAlert error={unshare.error} />}
      {list.data?.staleReason !== undefined && (
        <SignAgain
          what="The access list"
          staleReason={list.data.staleReason}
          names={list.data.void.map(({ account }) => account)}
          isPending={renew.isPending}
          error={renew.error}
          onSign={renew.mutate}
        />
      )}
      <GuestTable label={title} guests={guests} columns={canChange ? [...COLUMNS, change] : COLUMNS} />
    </Stack>
  )
}
