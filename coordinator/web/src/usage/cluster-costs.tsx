import { Group, Paper, SegmentedControl, Stack, Table, Text, Title } from '@mantine/core'
import {
  costOverview,
  formatHours,
  formatMoney,
  type NamedCosts,
  STOPPED_MACHINES_NOTE,
} from '@muster/clusters/costs/format-costs.ts'
import { gatewayDays } from '@muster/clusters/overview/gateways.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { clusterCostsQuery } from '../api/deployment-queries.ts'
import { useGateways } from '../overview/gateways.tsx'
import { QueryView } from '../shell/query-view.tsx'

const SPANS = [
  { value: '7', label: '7 days' },
  { value: '30', label: '30 days' },
  { value: '365', label: 'Year' },
]

/** Shows a cluster's machine hours and cost by service, cloud and day. */
export function ClusterCosts({ cluster }: { readonly cluster: Cluster }) {
  const gateways = useGateways(cluster)
  const [days, setDays] = useState('30')
  const since = new Date(Date.now() - (Number(days) - 1) * DAY_MS).toISOString().slice(0, 10)
  const costs = useQuery(clusterCostsQuery(cluster.id, since))
  return (
    <Paper component="section" withBorder p="md" aria-label="Costs">
      <Stack gap="md">
        <Group justify="space-between">
          <Title order={2}>Costs</Title>
          <SegmentedControl data={SPANS} value={days} onChange={setDays} aria-label="Cost period" />
        </Group>
        <QueryView query={costs} what="costs">
          {(reported) => {
            const {
              total,
              services,
              clouds,
              days: byDay,
            } = costOverview([...reported, ...gatewayDays(gateways, since, Date.now())])
            if (total.seconds === 0) {
              return (
                <Text size="sm" c="dimmed">
                  No machine hours were reported for this period. Agents report them every ten minutes.
                </Text>
              )
            }
            return (
              <>
                <CostTable head="Service" rows={[...services, { name: 'Total', ...total }]} />
                <CostTable head="Cloud" rows={clouds} />
                <CostTable head="Day (UTC)" rows={byDay.toReversed()} areNamesShort />
                <Text size="xs" c="dimmed">
                  Hours are counted from the launch request until the machine is deleted. Idle hours are worker hours
                  without a job. Agents report them every ten minutes. {STOPPED_MACHINES_NOTE}
                </Text>
              </>
            )
          }}
        </QueryView>
      </Stack>
    </Paper>
  )
}

interface CostTableProps {
  readonly head: string
  readonly rows: readonly NamedCosts[]
  /** Prevents names from wrapping. */
  readonly areNamesShort?: boolean
}

function CostTable({ head, rows, areNamesShort = false }: CostTableProps) {
  return (
    <Table verticalSpacing={4} aria-label={`Costs by ${head.toLowerCase()}`}>
      <Table.Thead>
        <Table.Tr>
          <Table.Th scope="col">{head}</Table.Th>
          <Table.Th scope="col">Machines</Table.Th>
          <Table.Th scope="col">Idle</Table.Th>
          <Table.Th scope="col">Cost</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {rows.map((row) => (
          <Table.Tr key={row.name}>
            <Table.Td className={areNamesShort ? 'nowrap' : 'breakable'}>{row.name}</Table.Td>
            <Table.Td className="nowrap">{formatHours(row.seconds)}</Table.Td>
            <Table.Td className="nowrap">{formatHours(row.idleSeconds)}</Table.Td>
            <Table.Td>{formatMoney(row)}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  )
}
