import { Paper, Stack, Text, Title } from '@mantine/core'
import { includesRight } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { useQuery } from '@tanstack/react-query'
import { Navigate, useNavigate, useParams } from '@tanstack/react-router'
import { presentData } from '../../api/gone.ts'
import { machineQuery } from '../../api/queries.ts'
import { ContextSection } from '../../machines/context-section.tsx'
import { ForgetMachine } from '../../machines/forget-machine.tsx'
import { GuestKeys } from '../../machines/guest-keys.tsx'
import { HardwareSection } from '../../machines/hardware-section.tsx'
import { HistorySection } from '../../machines/history-section.tsx'
import { MachineAccess } from '../../machines/machine-access.tsx'
import { MachineFactsList } from '../../machines/machine-facts-list.tsx'
import { sharedMachines } from '../../machines/machine-sharing.ts'
import { MachineStateBadge } from '../../machines/machine-state.tsx'
import { RenameMachine } from '../../machines/rename-machine.tsx'
import { SharedMachine } from '../../machines/shared-machine.tsx'
import { connectionTo, useMachineView } from '../../machines/use-machine.ts'
import { useOwner } from '../../orders/owner-query.ts'
import { ShareSection } from '../../sharing/share-section.tsx'
import { SharedNote } from '../../sharing/shared-note.tsx'
import { Page } from '../../shell/page.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/machines/$id` */
export function MachinePage() {
  const { id } = useParams({ from: '/signed-in/machines/$id' })
  const machine = useQuery(machineQuery(id))
  const loaded = presentData(machine)
  if (loaded?.value.status.isComputer === true) return <Navigate to="/machines" replace />
  return (
    <Page
      title={loaded?.value.name ?? 'Machine'}
      lead={loaded !== undefined && <MachineStateBadge machine={loaded.value} />}
      actions={
        loaded !== undefined &&
        loaded.value.owner === undefined && (
          <>
            <RenameMachine machine={loaded.value} etag={loaded.etag} />
            <ForgetMachine machine={loaded.value} />
          </>
        )
      }
    >
      <QueryView query={machine} what="machine">
        {({ value }) =>
          includesRight(value.right, 'use') ? <MachineDetails machine={value} /> : <SharedMachine machine={value} />
        }
      </QueryView>
    </Page>
  )
}

function MachineDetails({ machine }: { readonly machine: Machine }) {
  const owner = useOwner()
  const connection = connectionTo(owner.data, machine)
  const view = useMachineView(connection)
  const navigate = useNavigate()
  const kind = sharedMachines(owner.data, machine.owner === undefined)
  return (
    <Stack>
      <SharedNote kind={kind} thing={machine} onGone={() => void navigate({ to: '/machines' })} />
      {owner.data !== undefined && (
        <MachineAccess owner={owner.data} machine={machine}>
          {null}
        </MachineAccess>
      )}
      <ContextSection machine={machine} connection={connection} view={view.data} />
      {view.error !== null && (
        <ProblemAlert error={view.error} title="The machine is not responding" onRetry={() => void view.refetch()} />
      )}
      {view.data?.history !== undefined && <HistorySection history={view.data.history} />}
      {connection !== undefined && !machine.isOnline && (
        <Text size="sm" c="dimmed">
          History is stored on the machine, which is offline.
        </Text>
      )}
      <Paper component="section" withBorder p="md" aria-label="About">
        <Stack gap="sm">
          <Title order={2}>About</Title>
          <MachineFactsList machine={machine} />
          {connection !== undefined && machine.isOnline && <HardwareSection connection={connection} />}
        </Stack>
      </Paper>
      {machine.owner === undefined && (
        <Paper component="section" withBorder p="md" aria-label="Sharing">
          <ShareSection kind={kind} thing={machine}>
            {owner.data !== undefined && <GuestKeys owner={owner.data} machineId={machine.id} />}
          </ShareSection>
        </Paper>
      )}
    </Stack>
  )
}
