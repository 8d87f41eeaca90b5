import { Button, Group, NumberInput, Paper, Progress, Stack, Text, Title } from '@mantine/core'
import type { MachineState, ServiceProgress } from '@muster/clusters/status/deployment-progress.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { type FormEvent, useState } from 'react'
import { MACHINE_LOOKS, StateCounts } from './machine-state.tsx'

const STATES: readonly MachineState[] = ['ready', 'starting', 'waiting', 'updating', 'failed', 'drained', 'leaving']

interface ServiceCardProps {
  readonly name: string
  /** Undefined when the definition no longer has it. */
  readonly service: ClusterService | undefined
  /** Each cloud with machines of it. */
  readonly places: readonly ServiceProgress[]
  /** Where numbers may be old. */
  readonly silentClouds: readonly string[]
  /** Service whose queue decides how many workers there are; undefined without one. */
  readonly queueOf: string | undefined
  /** How the number of workers that scale by themselves came about, and what is in the way of more. */
  readonly why: readonly string[]
  /** Shows what another number of machines would do. */
  readonly onScale: (count: number) => void
}

/** How many machines of a service are wanted and how they are, in all and for each cloud. */
export function ServiceCard({ name, service, places, silentClouds, queueOf, why, onScale }: ServiceCardProps) {
  const sum = (key: MachineState | 'wanted') => places.reduce((total, place) => total + place[key], 0)
  const all = Math.max(
    sum('wanted'),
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
            {sum('ready') > sum('wanted')
              ? `${sum('ready')} ready, ${sum('wanted')} desired`
              : `${sum('ready')} of ${sum('wanted')} ready`}
          </Text>
        </Group>
        {/* The numbers below say the same. */}
        <Progress.Root size="sm" aria-hidden>
          {STATES.map((state) => (
            <Progress.Section
              key={state}
              value={all === 0 ? 0 : (sum(state) / all) * 100}
              color={MACHINE_LOOKS[state].color}
              aria-label={MACHINE_LOOKS[state].words}
            />
          ))}
        </Progress.Root>
        <Stack gap={4} component="ul" p={0} m={0} style={{ listStyle: 'none' }}>
          {places.map((place) => (
            <li key={place.cloud} data-stale={silentClouds.includes(place.cloud) || undefined}>
              <PlaceCounts place={place} />
            </li>
          ))}
        </Stack>
        {service?.kind === 'scalable' && !isSelfScaling && (
          <ScaleForm key={sum('wanted')} service={service} present={sum('wanted')} onScale={onScale} />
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

function PlaceCounts({ place }: { readonly place: ServiceProgress }) {
  return (
    <Group gap="sm">
      <Text size="sm" className="breakable">
        <b>{place.cloud}</b>: {place.desired} desired
      </Text>
      <StateCounts counts={place} />
    </Group>
  )
}

interface ScaleFormProps {
  readonly service: ClusterService
  readonly present: number
  readonly onScale: (count: number) => void
}

/** Asks for another number of workers. Nothing changes before the plan for it was agreed to. */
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
