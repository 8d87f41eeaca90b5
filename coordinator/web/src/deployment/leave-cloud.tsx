import { Button, Group, Text } from '@mantine/core'
import { hasRemainingCloud, pinnedServices } from '@muster/clusters/operations/move-workers.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { useLeaveCloud } from '../api/deployment-mutations.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface LeaveCloudProps {
  readonly cluster: Cluster
  readonly deployment: Deployment
  readonly cloud: string
}

/** Button that moves queue-driven workers out of a cloud, or shows a move in progress and lets the user cancel it. */
export function LeaveCloud({ cluster: { id, definition }, deployment, cloud }: LeaveCloudProps) {
  const leave = useLeaveCloud(id, cloud)
  const isLeaving = deployment.leaving?.includes(cloud) === true
  const canLeave = hasRemainingCloud(definition.clouds, [...(deployment.leaving ?? []), cloud])
  const staying = pinnedServices({ definition, machines: deployment.machines }, cloud)
  return (
    <>
      {leave.error !== null && <ProblemAlert error={leave.error} />}
      <Group justify="space-between">
        <Text size="sm">
          {isLeaving &&
            'Workers are leaving this cloud. Replacements launch first for pending jobs, and running jobs are allowed to finish. '}
          {isLeaving && staying.length > 0 && `Singleton services stay in this cloud: ${staying.join(', ')}.`}
          {deployment.destination === cloud && 'Workers were moved to this cloud. New workers launch here first.'}
        </Text>
        {(isLeaving || canLeave) && (
          <Button variant="default" size="xs" loading={leave.isPending} onClick={() => leave.mutate(!isLeaving)}>
            {isLeaving ? `Use ${cloud} again` : `Move workers out of ${cloud}`}
          </Button>
        )}
      </Group>
    </>
  )
}
