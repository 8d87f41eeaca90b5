import { Stack } from '@mantine/core'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { useQuery } from '@tanstack/react-query'
import { sharedMachinesQuery } from '../api/queries.ts'
import { SHARED_COLUMNS, SharedTable } from '../sharing/shared-table.tsx'
import type { Column } from '../shell/row-table.tsx'
import { AgeText } from '../shell/time/age-text.tsx'
import { MachineContext } from './machine-context.tsx'
import { MachineStateBadge } from './machine-state.tsx'
import { MachineName } from './machine-table.tsx'

const COLUMNS: readonly Column<Machine>[] = [
  { label: 'Name', isPlain: true, cell: (machine) => <MachineName machine={machine} /> },
  ...SHARED_COLUMNS,
  { label: 'State', isPlain: true, cell: (machine) => <MachineStateBadge machine={machine} /> },
  {
    label: 'Context',
    isPlain: true,
    cell: ({ status }) => (
      <Stack gap={2} align="flex-start">
        <MachineContext context={status.context} />
      </Stack>
    ),
  },
  { label: 'Last seen', cell: ({ lastSeenAt }) => <AgeText at={lastSeenAt} /> },
]

/** Table of machines shared with the account. */
export function SharedMachines() {
  const { data = [] } = useQuery(sharedMachinesQuery)
  return <SharedTable what="Machines" columns={COLUMNS} rows={data} />
}
