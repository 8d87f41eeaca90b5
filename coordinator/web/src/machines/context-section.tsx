import { Alert, Button, Group, Paper, Stack, Switch, Text, Title } from '@mantine/core'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { newerVersion } from '@muster/protocol/wire/newer-version.ts'
import type { View } from '@muster/protocol/wire/order-messages.ts'
import { includesRight } from '@muster/protocol/wire/sharing.ts'
import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'
import { IconArrowUp, IconForms, IconSwitchHorizontal } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { usableContextsQuery } from '../api/queries.ts'
import { NoticeAlerts } from '../market/notice-alerts.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { LastApply } from './last-apply.tsx'
import { MachineContext } from './machine-context.tsx'
import { UndoApply } from './undo-apply.tsx'
import { type MachineTalk, useFollow } from './use-machine.ts'

interface ContextSectionProps {
  readonly machine: Machine
  /** Undefined while the machine does not answer this browser. */
  readonly talk: MachineTalk | undefined
  readonly view: View | undefined
}

/** The context of a machine: which version, whether there is a newer one, and everything that can be done about it. */
export function ContextSection({ machine, talk, view }: ContextSectionProps) {
  const { data: contexts } = useQuery(usableContextsQuery)
  const { context } = machine.status
  const latest = newerVersion(machine, contexts)
  const isUnfilled = waitsForValues(machine.status.lastApply)
  // Versions are sent by whoever saves them: those of others are offered, and never follow by themselves.
  const known = contexts?.find(({ id }) => id === context?.id)
  const isFollowable = machine.owner === undefined && known !== undefined && includesRight(known.right, 'edit')
  return (
    <Paper component="section" withBorder p="md" aria-label="Context">
      <Stack>
        <Group justify="space-between" align="flex-start">
          <Stack gap={2}>
            <Title order={2}>Context</Title>
            <MachineContext context={context} />
          </Stack>
          <Group gap="xs">
            {talk !== undefined && view?.undo !== undefined && <UndoApply talk={talk} view={view} undo={view.undo} />}
            {(machine.owner === undefined || talk !== undefined) && (
              <Button
                variant={context === undefined ? 'filled' : 'default'}
                leftSection={<IconSwitchHorizontal size={16} />}
                renderRoot={(props) => (
                  <Link to="/machines/$id/apply" params={{ id: machine.id }} search={{}} {...props} />
                )}
              >
                {context === undefined ? 'Choose a context' : 'Change context'}
              </Button>
            )}
          </Group>
        </Group>
        <NoticeAlerts notice={machine.notice} />
        {latest !== undefined && context?.id !== undefined && (
          <NewVersion machineId={machine.id} contextId={context.id} version={latest} isRefused={isUnfilled} />
        )}
        {!(isUnfilled && latest !== undefined) && <LastApply summary={machine.status.lastApply} />}
        {isFollowable && talk !== undefined && view !== undefined && <Follow talk={talk} view={view} />}
      </Stack>
    </Paper>
  )
}

interface NewVersionProps {
  readonly machineId: string
  readonly contextId: string
  readonly version: number
  /** The machine has got it, and lacks a value that it asks for. */
  readonly isRefused: boolean
}

const AVAILABLE = {
  ...{ color: 'blue', icon: <IconArrowUp />, title: 'is available', button: 'Preview update' },
  text: 'See what it would change on this machine before you apply it.',
}
const TO_FILL_IN = {
  ...{ color: 'yellow', icon: <IconForms />, title: 'needs parameter values', button: 'Enter values' },
  text: 'It requires a value that this machine does not have. The machine stays unchanged until you enter it.',
}

function NewVersion({ machineId, contextId, version, isRefused }: NewVersionProps) {
  const { color, icon, title, button, text } = isRefused ? TO_FILL_IN : AVAILABLE
  return (
    <Alert color={color} variant="light" icon={icon} title={`Version ${version} ${title}`}>
      <Group justify="space-between">
        <Text size="sm">{text}</Text>
        <Button
          size="xs"
          renderRoot={(props) => (
            <Link
              to="/machines/$id/apply"
              params={{ id: machineId }}
              search={{ context: contextId, version }}
              {...props}
            />
          )}
        >
          {button}
        </Button>
      </Group>
    </Alert>
  )
}

function Follow({ talk, view }: { readonly talk: MachineTalk; readonly view: View }) {
  const follow = useFollow(talk)
  return (
    <Stack gap="xs">
      {follow.error !== null && <ProblemAlert error={follow.error} />}
      <Switch
        label="Apply new versions automatically"
        description="New versions are sent when you save them. Undoing an apply or changing the context turns this off."
        checked={follow.isPending ? follow.variables.isFollowing : view.isFollowing}
        disabled={follow.isPending}
        onChange={(event) => follow.mutate({ ticket: view.ticket, isFollowing: event.currentTarget.checked })}
      />
    </Stack>
  )
}
