import { Group, Paper, SegmentedControl, Stack, Text, Title } from '@mantine/core'
import { useElementSize } from '@mantine/hooks'
import { type UsageSample, usageSeries } from '@muster/clusters/costs/usage-series.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ClusterUse } from '@muster/protocol/wire/clusters/usage.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { clusterHistoryQuery } from '../api/deployment-queries.ts'
import { QueryView } from '../shell/query-view.tsx'
import { DecisionMarkers } from './decision-markers.tsx'
import { initialRangeHours } from './initial-range.ts'
import { type ChartLine, StepChart } from './step-chart.tsx'

const SPANS = [
  { value: '1', label: 'Hour' },
  { value: '24', label: 'Day' },
  { value: '168', label: 'Week' },
]

/**
 * Charts a cluster's running, desired and needed machines and its hourly cost over time, with scaling decisions marked.
 */
export function UsageGraph({ cluster }: { readonly cluster: Pick<Cluster, 'id' | 'createdAt'> }) {
  const [hours, setHours] = useState(() => String(initialRangeHours(cluster.createdAt, Date.now())))
  const history = useQuery(clusterHistoryQuery(cluster.id, Number(hours)))
  const { ref, width } = useElementSize()
  const to = history.dataUpdatedAt
  const from = to - Number(hours) * HOUR_MS
  return (
    <Paper component="section" withBorder p="md" aria-label="Machines over time">
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2}>Machines over time</Title>
          <SegmentedControl data={SPANS} value={hours} onChange={setHours} aria-label="Time range" />
        </Group>
        <div ref={ref}>
          <QueryView query={history} what="history">
            {(clouds) => {
              const { moments, decisions } = usageSeries(clouds, from)
              if (moments.length === 0) {
                return (
                  <Text size="sm" c="dimmed">
                    No data for this period.
                  </Text>
                )
              }
              const area = { from, to, width }
              return (
                <Stack gap="lg">
                  <StepChart
                    {...area}
                    isInteger
                    label={summaryOf(moments)}
                    lines={machineLines(moments)}
                    markers={<DecisionMarkers key={hours} {...area} decisions={decisions} />}
                  />
                  {currenciesIn(moments).map((currency) => (
                    <StepChart
                      key={currency}
                      {...area}
                      isInteger={false}
                      label={`Hourly cost in ${currency}`}
                      lines={[costLine(moments, currency)]}
                    />
                  ))}
                </Stack>
              )
            }}
          </QueryView>
        </div>
      </Stack>
    </Paper>
  )
}

function machineLines(moments: readonly UsageSample[]): readonly ChartLine[] {
  const stepsOf = (numberIn: (use: ClusterUse) => number | undefined) =>
    moments.map(({ at, use }) => ({ at, value: use && numberIn(use) }))
  const hasQueue = moments.some(({ use }) => use?.demand !== undefined)
  const demand = { name: 'Needed for pending jobs', color: 'blue', dashes: '2 3', steps: stepsOf((use) => use.demand) }
  return [
    ...(hasQueue ? [demand] : []),
    { name: 'Running', color: 'teal', steps: stepsOf(({ running }) => running) },
    { name: 'Desired', color: 'gray', dashes: '7 4', steps: stepsOf(({ desired }) => desired) },
    { name: 'Draining', color: 'orange', dashes: '10 3 2 3', steps: stepsOf(({ draining }) => draining) },
  ]
}

function costLine(moments: readonly UsageSample[], currency: string): ChartLine {
  const numberIn = ({ hourly }: ClusterUse) => hourly.find((price) => price.currency === currency)?.amount ?? 0
  return {
    name: `${currency} per hour`,
    color: 'grape',
    steps: moments.map(({ at, use }) => ({ at, value: use && numberIn(use) })),
  }
}

function currenciesIn(moments: readonly UsageSample[]): readonly string[] {
  return [...new Set(moments.flatMap(({ use }) => use?.hourly.map(({ currency }) => currency) ?? []))].sort()
}

function summaryOf(moments: readonly UsageSample[]): string {
  const last = moments.at(-1)?.use
  if (last === undefined) return 'Machines over time. An agent is offline, so the current count is unknown.'
  return `Machines over time. Currently ${last.running} running, ${last.desired} desired, ${last.draining} draining.`
}
