import { Paper, Stack, Title } from '@mantine/core'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { useNavigate } from '@tanstack/react-router'
import { SharedNote } from '../sharing/shared-note.tsx'
import { LastApply } from './last-apply.tsx'
import { MachineFactsList } from './machine-facts-list.tsx'
import { sharedMachines } from './machine-sharing.ts'

/** Read-only view of another user's machine, using only the coordinator's data. */
export function SharedMachine({ machine }: { readonly machine: Machine }) {
  const navigate = useNavigate()
  return (
    <Stack>
      <SharedNote
        kind={sharedMachines(undefined, false)}
        thing={machine}
        onGone={() => void navigate({ to: '/machines' })}
      />
      <Paper component="section" withBorder p="md" aria-label="Last apply">
        <Stack gap="sm">
          <Title order={2}>Last apply</Title>
          <LastApply summary={machine.status.lastApply} />
        </Stack>
      </Paper>
      <Paper component="section" withBorder p="md" aria-label="About">
        <Stack gap="sm">
          <Title order={2}>About</Title>
          <MachineFactsList machine={machine} />
        </Stack>
      </Paper>
    </Stack>
  )
}
