import { Alert, Badge, Group, Paper, SimpleGrid, Stack, Text, Title } from '@mantine/core'
import { impossibleServices } from '@muster/clusters/planning/impossible-services.ts'
import { formatPrice, formatQuota, formatSize, formatSpot } from '@muster/clusters/planning/offer-words.ts'
import type { DeploymentPlan, PlannedMachines } from '@muster/clusters/planning/plan-deployment.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { IconAlertTriangle } from '@tabler/icons-react'
import { FactList } from '../shell/fact-list.tsx'

/** Where machines would run, what they are and cost, and why a cloud has none. */
export function PlanView({ plan }: { readonly plan: DeploymentPlan }) {
  const services = Map.groupBy(plan.machines, ({ service }) => service)
  return (
    <Stack>
      {plan.missing.length > 0 && (
        <Alert color="red" variant="light" icon={<IconAlertTriangle />} title="Not enough capacity" role="alert">
          Missing: {plan.missing.map(({ service, count }) => `${count} ${service}`).join(', ')}. See the reason for each
          cloud below. Choose other clouds or change the definition.
        </Alert>
      )}
      {impossibleServices(plan).map(({ service, reasons }) => (
        <Alert
          key={service}
          color="yellow"
          variant="light"
          icon={<IconAlertTriangle />}
          title={`None of these clouds has a suitable machine for ${service}`}
        >
          {reasons.join('; ')}. Lower the requirements in the definition or choose other clouds.
        </Alert>
      ))}
      <SimpleGrid cols={{ base: 1, md: 2 }}>
        {Array.from(services, ([service, places]) => (
          <ServicePlan key={service} service={service} places={places} />
        ))}
      </SimpleGrid>
      <FactList
        facts={[
          { label: 'Price per hour', value: describeCost(plan) },
          ...(plan.budget === undefined ? [] : [{ label: 'Budget', value: plan.budget }]),
          ...(plan.endsAt === undefined ? [] : [{ label: 'Ends', value: formatTime(plan.endsAt) }]),
          ...plan.quotas.map(({ cloud, quota: room }) => ({
            label: `Remaining quota in ${cloud}`,
            value: formatQuota(room),
          })),
        ]}
      />
    </Stack>
  )
}

interface ServicePlanProps {
  readonly service: string
  readonly places: readonly PlannedMachines[]
}

function ServicePlan({ service, places }: ServicePlanProps) {
  const total = places.reduce((sum, { count }) => sum + count, 0)
  return (
    <Paper component="section" withBorder p="md" aria-label={service}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={3} className="breakable">
            {service}
          </Title>
          <Badge variant="light" color={total === 0 ? 'gray' : 'petrol'} tt="none">
            {formatCount(total, 'machine')}
          </Badge>
        </Group>
        {places.map((place) => (
          <PlacePlan key={place.cloud} place={place} />
        ))}
      </Stack>
    </Paper>
  )
}

function PlacePlan({ place }: { readonly place: PlannedMachines }) {
  const { cloud, count, flavor, image, reason } = place
  if (count === 0 || flavor === undefined) {
    return (
      <Text size="sm" c="dimmed" className="breakable">
        None in {cloud}: {reason ?? 'not needed'}.
      </Text>
    )
  }
  const price = flavor.price === undefined ? 'price unknown' : `${formatPrice(flavor.price)} per hour each`
  // Machines that run in a flavor that is no longer offered have a size that nobody tells.
  const size = flavor.cpus === 0 ? [] : [formatSize(flavor)]
  const spot = formatSpot(place)
  return (
    <div>
      <Text size="sm" fw={600} className="breakable">
        {count} in {cloud}
      </Text>
      <Text size="sm" className="breakable">
        {[flavor.name, ...size, price].join(' · ')}
      </Text>
      {spot !== undefined && (
        <Text size="sm" className="breakable">
          {spot}
        </Text>
      )}
      <Text size="sm" c="dimmed" className="breakable">
        {image?.name}
        {reason !== undefined && ` · limited: ${reason}`}
      </Text>
    </div>
  )
}

function describeCost({ prices, unpriced }: DeploymentPlan): string {
  const known = prices.map(formatPrice)
  const unknown = unpriced === 0 ? [] : [`${formatCount(unpriced, 'machine')} without a known price`]
  return [...known, ...unknown].join(', and ') || 'no cost'
}
