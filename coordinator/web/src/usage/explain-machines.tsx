import { Paper, Stack, Text, Title } from '@mantine/core'
import { explainCluster, type ServiceExplanation } from '@muster/clusters/status/explain-cluster.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'

interface ExplainMachinesProps {
  readonly definition: ClusterDefinition
  readonly deployment: Deployment
  readonly status: ClusterStatus
}

/** Explains each service's machine count and what would change it. */
export function ExplainMachines({ definition, deployment, status }: ExplainMachinesProps) {
  return (
    <Paper component="section" withBorder p="md" aria-label="Scaling status">
      <Stack gap="md">
        <Title order={2}>Scaling status</Title>
        {explainCluster(definition, deployment, status).map((one) => (
          <Explanation key={one.service} explanation={one} />
        ))}
      </Stack>
    </Paper>
  )
}

function Explanation({ explanation }: { readonly explanation: ServiceExplanation }) {
  const { service, desired, counts, why, obstacles, ways } = explanation
  return (
    <div>
      <Text fw={600} className="breakable">
        {service}: {formatCount(desired, 'machine')} desired, {counts.ready ?? 0} ready
      </Text>
      <Lines title="Reason" lines={why} />
      <Lines title="Limited by" lines={obstacles} />
      <Lines title="How to change it" lines={ways} />
    </div>
  )
}

function Lines({ title, lines }: { readonly title: string; readonly lines: readonly string[] }) {
  if (lines.length === 0) return null
  return (
    <Text size="sm" component="div" className="breakable" mt={4}>
      <Text size="sm" c="dimmed">
        {title}
      </Text>
      {lines.map((line) => (
        <div key={line}>{line}</div>
      ))}
    </Text>
  )
}
