import { Anchor, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { formatPhase } from '@muster/clusters/definition/cloud-phase.ts'
import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedCloud, DrainedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { AgeText } from '../../shell/time/age-text.tsx'
import { MachineList } from './machine-list.tsx'

interface CloudMachinesProps {
  /** Undefined if machine actions are no longer available. */
  readonly clusterId: string | undefined
  readonly cloud: DeployedCloud
  /** Whether to link to the cloud's page, which a co-administrator cannot open. */
  readonly hasLink: boolean
  /** Drained machines across all clouds. */
  readonly drained: Readonly<DrainedMachines>
  /** Services in the desired state. */
  readonly services: readonly ClusterService[]
  /** Whether the agent has received the latest change. */
  readonly isSynced: boolean
  /** The status of the cluster's machines in all clouds. */
  readonly statuses: readonly ClusterMachine[]
  /** Actions that apply to the whole cloud. */
  readonly children?: ReactNode
}

/** Shows a cluster's machines in one cloud, as last reported by its agent. */
export function CloudMachines({
  clusterId,
  cloud,
  hasLink,
  drained,
  services,
  isSynced,
  statuses,
  children,
}: CloudMachinesProps) {
  const { name, cloudId, isOnline, hasNewAgent, seenAt, machines, phase, ending } = cloud
  return (
    <Paper component="section" withBorder p="md" aria-label={`Machines in ${name}`}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2} className="breakable">
            {cloudId === undefined || !hasLink ? (
              name
            ) : (
              <Anchor inherit renderRoot={(props) => <Link to="/clouds/$id" params={{ id: cloudId }} {...props} />}>
                {name}
              </Anchor>
            )}
          </Title>
          <Text size="sm" c="dimmed" component="div">
            {hasNewAgent ? 'New agent, last seen ' : isOnline ? 'Agent last seen ' : 'Agent offline, last seen '}
            {seenAt === undefined ? 'never' : <AgeText at={seenAt} />}
          </Text>
        </Group>
        {children}
        {phase !== undefined && (
          <Text size="sm" className="breakable">
            The cluster {formatPhase(phase)}.
          </Text>
        )}
        {ending !== undefined && (
          <Text size="sm">
            {ending === 'written-off'
              ? 'Abandoned. Delete any of these machines that are still running at the provider.'
              : 'The cluster is leaving this cloud.'}
          </Text>
        )}
        {!isSynced && (
          <Text size="sm" role="status">
            {isOnline ? 'Sending the latest change to the agent.' : 'The agent has not received the latest change yet.'}
          </Text>
        )}
        <div>
          {machines.length === 0 ? (
            <Text size="sm" c="dimmed">
              No machines.
            </Text>
          ) : (
            <MachineList {...{ clusterId, machines, services, statuses }} cloud={name} drained={drained} />
          )}
        </div>
      </Stack>
    </Paper>
  )
}
