import { Anchor, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { machineName } from '@muster/clusters/definition/slots.ts'
import type { ClusterMachine, ClusterMachines } from '@muster/protocol/wire/clusters/cluster-machines.ts'
import { Link } from '@tanstack/react-router'
import { MachineStateBadge, StateCounts } from '../deployment/machines/machine-state.tsx'
import { type Column, RowTable } from '../shell/row-table.tsx'

/** Number of machines shown per cluster. The cluster page lists all of them. */
const SHOWN = 8

const COLUMNS: readonly Column<ClusterMachine>[] = [
  { label: 'Machine', isPlain: true, cell: (machine) => <b className="nowrap">{machineName(machine)}</b> },
  { label: 'State', isPlain: true, cell: ({ state }) => <MachineStateBadge state={state} /> },
  { label: 'Cloud', cell: ({ cloud }) => <span className="breakable">{cloud}</span> },
  { label: 'Address', cell: ({ address }) => <span className="breakable">{address ?? 'none yet'}</span> },
]

/** Lists machines grouped by cluster, with a link to each cluster. */
export function ClusterMachineList({ clusters }: { readonly clusters: readonly ClusterMachines[] }) {
  return clusters.map(({ clusterId, name, machines }) => (
    <Paper key={clusterId} component="section" withBorder p="md" aria-label={`Machines of ${name}`}>
      <Stack gap="sm">
        <ClusterMachineCounts clusterId={clusterId} name={name} machines={machines} />
        <RowTable
          label={`Machines of ${name}`}
          columns={COLUMNS}
          rows={machines.slice(0, SHOWN)}
          keyOf={({ cloud, generation, ...machine }) => `${machineName(machine)}@${cloud}/${generation}`}
          spacing="xs"
        />
        {machines.length > SHOWN && (
          <Text size="sm" c="dimmed">
            And {machines.length - SHOWN} more.
          </Text>
        )}
      </Stack>
    </Paper>
  ))
}

/** Shows a link to a cluster and its machine counts by state. */
export function ClusterMachineCounts({ clusterId, name, machines }: ClusterMachines) {
  const counts = Object.fromEntries(
    Map.groupBy(machines, ({ state }) => state)
      .entries()
      .map(([state, those]) => [state, those.length]),
  )
  return (
    <Group justify="space-between">
      <Title order={3} className="breakable">
        <Anchor
          inherit
          renderRoot={(props) => <Link to="/clusters/$id" params={{ id: clusterId }} search={{}} {...props} />}
        >
          {name}
        </Anchor>
      </Title>
      <Group gap="sm">
        <StateCounts counts={counts} />
      </Group>
    </Group>
  )
}
