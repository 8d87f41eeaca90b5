import { Button, Group, NumberInput, Paper, Progress, Stack, Text, Title } from '@mantine/core'
import type { MachineState, ServiceProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { type FormEvent, useState } from 'react'
import { MACHINE_STYLES, StateCounts } from './machines/machine-state.tsx'

const STATES: readonly MachineState[] = ['ready', 'starting', 'waiting', 'updating', 'failed', 'drained', 'leaving']

interface ServiceCardProps {
  readonly name: string
  /** Undefined if the service is no longer in the definition. */
  readonly service: ClusterService | undefined
  /** Machine counts for each cloud that runs the service. */
  readonly placements: readonly ServiceProgress[]
  /** Clouds whose counts may be stale. */
  readonly silentClouds: readonly string[]
  /** The service whose queue drives the worker count, if any. */
  readonly queueOf: string | undefined
  /** Reasons for the autoscaled worker count, and anything that limits it. */
  readonly why: readonly string[]
  /** Opens a plan for a different machine count. */
  readonly onScale: (count: number) => void
}

/** Shows a service's desired machine count and machine states, in total and per cloud. */
export function ServiceCard({ name, service, placements, silentClouds, queueOf, why, onScale }: ServiceCardProps) {
  const sum = (key: MachineState | 'desired') => placements.reduce((total, placement) => total + placement[key], 0)
  const all = Math.max(
    sum('desired'),
    STATES.reduce((total, state) => total + sum(state), 0),
  )
  const isVacuum = service?.vacuum === true
  const isSelfScaling = isVacuum || queueOf !== undefined
  return (
    <Paper component="section" withBorder p="md" aria-label={name}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2} className="breakable">
            {name}
          </Title>
          <Text size="sm">
            {sum('ready') > sum('desired')
              ? `${sum('ready')} ready, ${sum('desired')} desired`
              : `${sum('ready')} of ${sum('desired')} ready`}
          </Text>
        </Group>
        {/* Decorative: the counts below carry the same information. */}
        <Progress.Root size="sm" aria-hidden>
          {STATES.map((state) => (
            <Progress.Section
              key={state}
              value={all === 0 ? 0 : (sum(state) / all) * 100}
              color={MACHINE_STYLES[state].color}
              aria-label={MACHINE_STYLES[state].label}
            />
          ))}
        </Progress.Root>
        <Stack gap={4} component="ul" p={0} m={0} style={{ listStyle: 'none' }}>
          {placements.map((placement) => (
            <li key={placement.cloud} data-stale={silentClouds.includes(placement.cloud) || undefined}>
              <CloudCounts placement={placement} />
            </li>
          ))}
        </Stack>
        {service?.kind === 'scalable' && !isSelfScaling && (
          <ScaleForm key={sum('desired')} service={service} present={sum('desired')} onScale={onScale} />
        )}
        {service?.kind === 'scalable' && isSelfScaling && (
          <Text size="sm" c="dimmed" component="div">
            {isVacuum ? 'Scales with available work' : `Scales with the ${queueOf} queue`}: {rangeOf(service)}
            {why.map((reason) => (
              <div key={reason}>{reason}</div>
            ))}
          </Text>
        )}
      </Stack>
    </Paper>
  )
}

function rangeOf({ min = 0, max }: ClusterService): string {
  return max === undefined ? `${min} machines or more` : `${min} to ${max} machines`
}

function CloudCounts({ placement }: { readonly placement: ServiceProgress }) {
  return (
    <Group gap="sm">
      <Text size="sm" className="breakable">
        <b>{placement.cloud}</b>: {placement.desired} desired
      </Text>
      <StateCounts counts={placement} />
    </Group>
  )
}

interface ScaleFormProps {
  readonly service: ClusterService
  readonly present: number
  readonly onScale: (count: number) => void
}

/** Form for entering a new worker count. Nothing changes until the resulting plan is approved. */
function ScaleForm({ service: { name, min = 0, max = 100_000 }, present, onScale }: ScaleFormProps) {
  const [count, setCount] = useState<number | string>(present)
  const isOther = typeof count === 'number' && count !== present
  const submit = (event: FormEvent) => {
    event.preventDefault()
    if (isOther) onScale(count)
  }
  return (
    <form onSubmit={submit}>
      <Group gap="xs" align="flex-end">
        <NumberInput
          label="Machines"
          aria-label={`Machines of ${name}`}
          size="sm"
          w={110}
          value={count}
          onChange={setCount}
          min={min}
          max={max}
          allowDecimal={false}
          allowNegative={false}
        />
        <Button type="submit" variant="default" disabled={!isOther}>
          Scale…
        </Button>
      </Group>
    </form>
  )
}
