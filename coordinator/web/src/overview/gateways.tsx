import { Alert, Anchor, Paper, Stack, Text, Title } from '@mantine/core'
import { formatRate } from '@muster/clusters/overview/format-overview.ts'
import { gatewayRate, gatewaysFor, type NamedGateway } from '@muster/clusters/overview/gateways.ts'
import { openPortsHint } from '@muster/clusters/planning/plan-gateways.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { Link } from '@tanstack/react-router'
import { cloudsQuery } from '../api/cloud-queries.ts'
import { Detail } from './stat-card.tsx'

interface GatewaysProps {
  readonly gateways: readonly NamedGateway[]
}

/** The account's gateways, or those that a cluster needs: in its clouds, and the one with the coordinator. */
export function useGateways(cluster?: Cluster): GatewaysProps['gateways'] {
  const { data: clouds = [] } = useQuery(cloudsQuery)
  return gatewaysFor(clouds, cluster)
}

/** Says that machines cannot reach this coordinator, if its gateway accepts only ssh. */
export function ClosedGatewayAlert() {
  const closed = useGateways().find(({ hasCoordinator, isOpen }) => hasCoordinator && isOpen === false)
  if (closed === undefined) return null
  return (
    <Alert color="yellow" title="Machines cannot reach this coordinator yet">
      Its gateway accepts only ssh. {openPortsHint(closed.cloud.name)}
    </Alert>
  )
}

/** Formats a count with its cost: `2 gateways (0.04 EUR/h)`. */
function formatGateways({ gateways }: GatewaysProps): string {
  return `${formatCount(gateways.length, 'gateway')} (${formatRate(gatewayRate(gateways))})`
}

/** The small print below a cost that includes gateways. */
export function IncludedGateways({ gateways }: GatewaysProps) {
  return gateways.length > 0 && <Detail>Includes {formatGateways({ gateways })}</Detail>
}

/** A card that lists gateways. Renders nothing if there are none. */
export function GatewaySection({ gateways }: GatewaysProps) {
  if (gateways.length === 0) return null
  return (
    <Paper component="section" withBorder p="md" aria-label="Gateways">
      <Stack gap="xs">
        <Title order={2}>{gateways.length === 1 ? 'Gateway' : 'Gateways'}</Title>
        {gateways.map(({ cloud, id, flavor, address, hasCoordinator, hourlyCost: price }) => (
          <Text key={cloud.id} size="sm" className="breakable">
            <Anchor
              inherit
              underline="always"
              renderRoot={(props) => <Link to="/clouds/$id" params={{ id: cloud.id }} {...props} />}
            >
              {cloud.name}
            </Anchor>
            {': '}
            {[
              id,
              flavor,
              address,
              price && formatRate({ prices: [price], unpriced: 0 }),
              hasCoordinator && 'runs this coordinator',
            ]
              .filter(Boolean)
              .join(' · ')}
          </Text>
        ))}
        <Detail>
          A gateway keeps running without clusters, until <code>muster down</code> removes it. Its price includes its
          disks and address, and does not count toward a budget.
        </Detail>
      </Stack>
    </Paper>
  )
}

/** Warns that a deletion leaves gateways running. */
export function RemainingGateways({ gateways }: GatewaysProps) {
  if (gateways.length === 0) return null
  return (
    <Alert color="yellow" variant="light" title={`${formatGateways({ gateways })} will keep running`}>
      The instance, disks, address and network remain in {gateways.map(({ cloud }) => cloud.name).join(', ')}. To remove
      them too, run <code>muster down</code> on your computer.
    </Alert>
  )
}
