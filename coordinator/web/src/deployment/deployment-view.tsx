import { Alert, Button, Group, SimpleGrid, Stack } from '@mantine/core'
import { isSelfScaling, queueOwner } from '@muster/clusters/autoscaler/scalable-services.ts'
import type { CountOverride } from '@muster/clusters/planning/machine-targets.ts'
import { deploymentProgress } from '@muster/clusters/status/deployment-progress.ts'
import { neededMachines } from '@muster/clusters/status/needed-machines.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import type { DeployedCloud, Deployment } from '@muster/protocol/wire/deployments.ts'
import { IconClockPause } from '@tabler/icons-react'
import { Link } from '@tanstack/react-router'
import { STALE_AFTER_MS } from '../clusters/freshness.ts'
import { shortSpan } from '../clusters/member-words.ts'
import { useNow } from '../shell/use-now.ts'
import { CloudMachines } from './cloud-machines.tsx'
import { ClusterLog } from './cluster-log.tsx'
import { silentClouds, silentMachines, stateOfDeployment } from './deployment-state.ts'
import { DeploymentSummary } from './deployment-summary.tsx'
import { EndingClouds } from './ending-clouds.tsx'
import { LeaveCloud } from './leave-cloud.tsx'
import { PauseCluster } from './pause-cluster.tsx'
import { ServiceCard } from './service-card.tsx'
import { SilentMachines } from './silent-machines.tsx'

interface DeploymentViewProps {
  readonly cluster: Cluster
  readonly deployment: Deployment
  /** Epoch milliseconds. */
  readonly receivedAt: number
  /** Asks to see what a change would do: other numbers of machines, or none of them. */
  readonly onPlan: (counts: readonly CountOverride[]) => void
}

/** Machines of a deployed cluster, by service and by cloud, and what has happened to them. */
export function DeploymentView({ cluster, deployment, receivedAt, onPlan }: DeploymentViewProps) {
  const now = useNow(5_000)
  const ageMs = now - receivedAt
  const isStale = ageMs > STALE_AFTER_MS
  const progress = deploymentProgress(deployment, cluster.definition)
  const services = Map.groupBy(progress.services, ({ service }) => service)
  const isRunning = deployment.state === 'running'
  const needed = neededMachines(deployment, cluster.definition.services)
  const isFollowing = isSelfScaling(cluster.definition.services)
  // Those that scale by themselves are shown without a machine, too: people wonder why there is none.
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
          No response from the coordinator for {shortSpan(ageMs)}. The machines keep running without it.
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
                  places={services.get(service) ?? []}
                  silentClouds={silentClouds(deployment)}
                  queueOf={queueOwner(cluster.definition.services)?.name}
                  why={needed.find((one) => one.service === service)?.why ?? []}
                  onScale={(count) => onPlan([{ service, count }])}
                />
              ))}
            </SimpleGrid>
          )}
          {deployment.clouds
            .filter((cloud) => hasNews(cloud) || !isAware(cloud, deployment))
            .map((cloud) => (
              <CloudMachines
                key={cloud.name}
                clusterId={isRunning ? cluster.id : undefined}
                drained={deployment.drained ?? []}
                cloud={cloud}
                services={isRunning ? cluster.definition.services : []}
                isAware={isAware(cloud, deployment)}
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

function hasNews({ machines, phase, problem: trouble }: DeployedCloud): boolean {
  return machines.length > 0 || phase !== undefined || trouble !== undefined
}

/** Whether the agent of a cloud has heard of the last change. One that leaves the cluster gets an end of its own. */
function isAware({ revision = 0, ending }: DeployedCloud, deployment: Deployment): boolean {
  return ending !== undefined || revision >= deployment.revision
}
