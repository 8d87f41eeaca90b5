import { Anchor, Group, Paper, Stack, Text, Title } from '@mantine/core'
import { formatPhase } from '@muster/clusters/definition/cloud-phase.ts'
import type { DeployedCloud } from '@muster/protocol/wire/clusters/deployments.ts'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { AgeText } from '../shell/time/age-text.tsx'

interface CloudCardProps {
  readonly cloud: DeployedCloud
  /** Whether to link to the cloud's page, which a co-administrator cannot open. */
  readonly hasLink: boolean
  /** Whether the agent has received the latest change. */
  readonly isSynced: boolean
  /** Actions that apply to the whole cloud. */
  readonly children?: ReactNode
}

/** Shows the state of one of a cluster's clouds. */
export function CloudCard({ cloud, hasLink, isSynced, children }: CloudCardProps) {
  const { name, cloudId, isOnline, hasNewAgent, seenAt, phase, ending } = cloud
  return (
    <Paper component="section" withBorder p="md" aria-label={`Cloud ${name}`}>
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
              ? 'Abandoned. Delete any of its machines that are still running at the provider.'
              : 'The cluster is leaving this cloud.'}
          </Text>
        )}
        {!isSynced && (
          <Text size="sm" role="status">
            {isOnline ? 'Sending the latest change to the agent.' : 'The agent has not received the latest change yet.'}
          </Text>
        )}
      </Stack>
    </Paper>
  )
}
