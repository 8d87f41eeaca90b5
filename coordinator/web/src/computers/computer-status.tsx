import { Code, Group, Stack, Text } from '@mantine/core'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { IconAlertTriangle, IconCheck, IconCircleDashed, IconKey, IconZzz } from '@tabler/icons-react'
import { LinkButton } from '../shell/link-button.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { StateBadge, type StatusStyle } from '../shell/state-badge.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import type { ComputerState } from './computer-queries.ts'

const STYLES: Readonly<Record<ComputerState['kind'], StatusStyle>> = {
  online: { label: 'Online', color: 'teal', icon: IconCheck },
  connecting: { label: 'Connecting', color: 'gray', icon: IconCircleDashed },
  offline: { label: 'Asleep or offline', color: 'gray', icon: IconZzz },
  unlinked: { label: 'Not linked', color: 'gray', icon: IconKey },
  failed: { label: 'Error', color: 'red', icon: IconAlertTriangle },
}

/** A computer's name and state, and what to do if it cannot be used. */
export function ComputerStatus({ computer, state }: { readonly computer: Machine; readonly state: ComputerState }) {
  return (
    <Stack gap="xs" align="flex-start" flex={1} miw={0}>
      <Group gap="xs" role="status">
        <Text fw={700} className="breakable">
          {computer.name}
        </Text>
        <StateBadge appearance={STYLES[state.kind]} />
      </Group>
      {state.kind === 'offline' && (
        <Text size="sm">
          Last seen <AgeText at={computer.lastSeenAt} />. Wake it up and log in; nothing is queued for it. If it is
          awake, run <Code>muster vm register</Code> on it.
        </Text>
      )}
      {state.kind === 'unlinked' && (
        <>
          <Text size="sm">
            It does not trust this browser. Link this browser from the one that registered it, or remove the computer on
            the Machines page and register it again.
          </Text>
          <LinkButton />
        </>
      )}
      {state.kind === 'failed' && <ProblemAlert error={state.error} />}
    </Stack>
  )
}
