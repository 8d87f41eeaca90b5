import { Alert, Group, Loader, Text } from '@mantine/core'
import { isLoopback } from '@muster/protocol/api/pinned-url.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import type { EnrollmentToken } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconCheck } from '@tabler/icons-react'
import { useQuery } from '@tanstack/react-query'
import { cloudQuery } from '../api/cloud-queries.ts'
import { metaQuery } from '../api/queries.ts'
import { InstallCommand } from '../install/install-command.tsx'
import { useOwner } from '../orders/owner-query.ts'
import { Command } from '../shell/command.tsx'
import { HelpLink } from '../shell/help-link.tsx'
import { ShownOnce } from '../shell/shown-once.tsx'
import { describeTime } from '../shell/time/format-time.ts'

interface EnrollmentViewProps {
  readonly enrollment: EnrollmentToken
  readonly onClose: () => void
}

/** Shows the one-time enrollment token, the command to run on the agent's host, and the enrollment status. */
export function EnrollmentView({ enrollment, onClose }: EnrollmentViewProps) {
  const { cloud, expiresAt } = enrollment
  const { data: owner, isLoading } = useOwner()
  const { data: meta } = useQuery(metaQuery)
  const url = meta?.url ?? window.location.origin
  if (isLoading) return <Loader aria-label="Loading" />
  const token =
    owner?.isKnown === true ? joinEnrollmentToken(enrollment.token, owner.client.keyring()) : enrollment.token
  return (
    <ShownOnce
      secret={token}
      label="Token"
      advice={`It enrolls one agent for ${cloud.name} and is valid until ${describeTime(expiresAt)}.`}
      onClose={onClose}
    >
      <InstallCommand
        installer="cloud-agent"
        lead="Install the cloud agent on a Linux host that can reach the cloud:"
      />
      <Text size="sm">
        Run this on the agent’s host, and paste the token when prompted.{' '}
        <HelpLink document="guides/clusters/deploying" about="cloud agents" />
      </Text>
      <Command text={`muster-cloud-agent enroll --coordinator ${url}`} />
      {owner?.isKnown !== true && (
        <Alert color="yellow" variant="light" title="This browser is not linked">
          The agent will have to get your keys from the coordinator. To avoid that, add the cloud from a linked device.
        </Alert>
      )}
      {isLoopback(url) && (
        <Alert color="yellow" variant="light" title={`${url} is only reachable from this computer`}>
          To use an agent on another host, the operator must set <code>public-url</code>.
        </Alert>
      )}
      <ConnectionStatus cloudId={cloud.id} />
    </ShownOnce>
  )
}

/** Shows the agent's progress from enrollment until it is connected. */
function ConnectionStatus({ cloudId }: { readonly cloudId: string }) {
  const { data: cloud } = useQuery(cloudQuery(cloudId))
  const isHere = cloud?.isOnline === true && cloud.report !== undefined
  const message = isHere
    ? `The agent for ${cloud.name} is connected.`
    : cloud?.isEnrolled === true
      ? 'The agent has enrolled. Start it now: muster-cloud-agent run'
      : 'Waiting for the agent. This page updates when it enrolls.'
  return (
    <Group gap={8} role="status" wrap="nowrap">
      {isHere ? (
        <IconCheck size={16} color="var(--mantine-color-teal-text)" aria-hidden />
      ) : (
        <Loader size={14} aria-hidden />
      )}
      <Text size="sm">{message}</Text>
    </Group>
  )
}
