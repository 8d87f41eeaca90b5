import { Alert, Button, Group, SimpleGrid, Stack, Text } from '@mantine/core'
import { findQueueService, isSelfScaling } from '@muster/clusters/definition/scalable-services.ts'
import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import { deploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import { neededMachines } from '@muster/clusters/status/desired-counts.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { IconAlertTriangle, IconCheck, IconClockPause, IconHourglass, IconTool, IconWifiOff } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import { formatShortDuration } from '../clusters/members/format-member.ts'
import { STALE_AFTER_MS } from '../clusters/members/freshness.ts'
import type { StatusStyle } from '../shell/state-badge.tsx'
import { useNow } from '../shell/time/use-now.ts'
import { ClusterLog } from './cluster-log.tsx'
import { type DeploymentState, silentClouds, silentMachines, stateOfDeployment } from './deployment-state.ts'
import { EndingClouds } from './ending-clouds.tsx'
import { LeaveCloud } from './leave-cloud.tsx'
import { CloudMachines } from './machines/cloud-machines.tsx'
import { SilentMachines } from './machines/silent-machines.tsx'
import { PauseCluster } from './pause-cluster.tsx'
import { ServiceCard } from './service-card.tsx'

interface DeploymentViewProps {
  readonly cluster: Cluster
  readonly deployment: Deployment
  /** Epoch milliseconds. */
  readonly receivedAt: number
  /** Opens a plan with the given machine count overrides, which may be empty. */
  readonly onPlan: (counts: readonly CountOverride[]) => void
}

/** Shows a deployed cluster's machines by service and by cloud, followed by its event log. */
export function DeploymentView({ cluster, deployment, receivedAt, onPlan }: DeploymentViewProps) {
  const now = useNow(5_000)
  const ageMs = now - receivedAt
  const isStale = ageMs > STALE_AFTER_MS
  const progress = deploymentProgress(deployment, cluster.definition)
  const services = Map.groupBy(progress.services, ({ service }) => service)
  const isRunning = deployment.state === 'running'
  const needed = neededMachines(deployment, cluster.definition.services)
  const isFollowing = isSelfScaling(cluster.definition.services)
  // Show autoscaled services even at zero machines, so that users can see why there are none.
  const shown = new Set([...services.keys(), ...needed.map(({ service }) => service)])
  return (
    <Stack gap="lg">
      {isStale && (
        <Alert
          color="yellow"
          variant="light"
          icon={<IconClockPause />}
          title="This data may be out of date"
          role="status"
        >
          No response from the coordinator for {formatShortDuration(ageMs)}. The machines keep running without it.
        </Alert>
      )}
      <Group justify="space-between">
        <DeploymentSummary state={stateOfDeployment(deployment, progress)} />
        {isRunning && (
          <Group gap="xs">
            {deployment.isPaused !== true && <PauseCluster clusterId={cluster.id} isPaused={false} />}
            <Button variant="default" onClick={() => onPlan([])}>
              Plan a change
            </Button>
          </Group>
        )}
        {deployment.state === 'ended' && (
          <Group gap="xs">
            <Button
              variant="default"
              renderRoot={(props) => (
                <Link to="/clusters/$id" params={{ id: cluster.id }} search={{ tab: 'definition' }} {...props} />
              )}
            >
              Delete cluster
            </Button>
            <Button onClick={() => onPlan([])}>Redeploy</Button>
          </Group>
        )}
      </Group>
      {deployment.isPaused === true && <PauseCluster clusterId={cluster.id} isPaused />}
      {isRunning && <SilentMachines clusterId={cluster.id} machines={silentMachines(cluster.definition, deployment)} />}
      {isRunning && deployment.definitionVersion < cluster.version && (
        <Alert color="blue" variant="light" title={`Version ${cluster.version} of the definition is not deployed yet`}>
          The machines are running version {deployment.definitionVersion}. Select “Plan a change” to preview the new
          version.
        </Alert>
      )}
      {!isRunning && <EndingClouds clusterId={cluster.id} deployment={deployment} />}
      <div data-stale={isStale || undefined}>
        <Stack gap="lg">
          {isRunning && (
            <SimpleGrid cols={{ base: 1, md: 2 }}>
              {Array.from(shown, (service) => (
                <ServiceCard
                  key={service}
                  service={cluster.definition.services.find(({ name }) => name === service)}
                  name={service}
                  placements={services.get(service) ?? []}
                  silentClouds={silentClouds(deployment)}
                  queueOf={findQueueService(cluster.definition.services)?.name}
                  why={needed.find((one) => one.service === service)?.why ?? []}
                  onScale={(count) => onPlan([{ service, count }])}
                />
              ))}
            </SimpleGrid>
          )}
          {deployment.clouds
            .filter((cloud) => hasActivity(cloud) || !isSynced(cloud, deployment))
            .map((cloud) => (
              <CloudMachines
                key={cloud.name}
                clusterId={isRunning ? cluster.id : undefined}
                drained={deployment.drained ?? []}
                cloud={cloud}
                services={isRunning ? cluster.definition.services : []}
                isSynced={isSynced(cloud, deployment)}
                changedAt={deployment.changedAt}
              >
                {isRunning && isFollowing && cluster.definition.clouds.length > 1 && (
                  <LeaveCloud cluster={cluster} deployment={deployment} cloud={cloud.name} />
                )}
              </CloudMachines>
            ))}
          <ClusterLog clusterId={cluster.id} />
        </Stack>
      </div>
    </Stack>
  )
}

function hasActivity({ machines, phase, problem }: DeployedCloud): boolean {
  return machines.length > 0 || phase !== undefined || problem !== undefined
}

/**
 * Whether a cloud's agent has received the latest change. A cloud that is leaving the cluster is tracked separately.
 */
function isSynced({ revision = 0, ending }: DeployedCloud, deployment: Deployment): boolean {
  return ending !== undefined || revision >= deployment.revision
}

const STYLES: Readonly<Record<DeploymentState, StatusStyle>> = {
  silent: { label: 'An agent is offline: its last report may be out of date', color: 'yellow', icon: IconWifiOff },
  ready: { label: 'All machines are ready', color: 'teal', icon: IconCheck },
  drained: { label: 'Ready, with some machines drained', color: 'yellow', icon: IconTool },
  failed: { label: 'Some contexts failed to apply', color: 'red', icon: IconAlertTriangle },
  growing: { label: 'Machines are starting', color: 'blue', icon: IconHourglass },
  waiting: { label: 'Machines are waiting to launch', color: 'yellow', icon: IconClockPause },
  shrinking: { label: 'Scaling down', color: 'gray', icon: IconHourglass },
  ending: { label: 'Terminating all machines', color: 'gray', icon: IconClockPause },
  ended: { label: 'The cluster is stopped', color: 'gray', icon: IconCheck },
}

/** One-line deployment status. Screen readers announce changes to it. */
function DeploymentSummary({ state }: { readonly state: DeploymentState }) {
  const { label, color, icon: Icon } = STYLES[state]
  return (
    <Group gap={8} role="status" wrap="nowrap">
      <Icon size={20} color={`var(--mantine-color-${color}-text)`} aria-hidden style={{ flexShrink: 0 }} />
      <Text fw={600}>{label}</Text>
    </Group>
  )
}
