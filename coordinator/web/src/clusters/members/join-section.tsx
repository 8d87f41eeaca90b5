import { Button, Code, Group, List, Text } from '@mantine/core'
import type { AuthorizedMachine } from '@muster/clusters/deploy/hand-joined.ts'
import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { IconCheck, IconDownload, IconHourglass, IconHourglassOff } from '@tabler/icons-react'
import { useMemo } from 'react'
import { ShownOnce } from '../../shell/shown-once.tsx'
import { useNow } from '../../shell/time/use-now.ts'
import { findHolder } from './find-holder.ts'
import { formatShortDuration } from './format-member.ts'

interface JoinSectionProps {
  readonly machine: AuthorizedMachine
  readonly mesh: ClusterMesh | undefined
  readonly onClose: () => void
}

/**
 * Shows the one-time `[muster]` section with the join token, instructions for using it, and whether the machine has
 * joined.
 */
export function JoinSection({ machine, mesh, onClose }: JoinSectionProps) {
  const { cloud, section } = machine
  const download = useMemo(() => `data:text/plain;charset=utf-8,${encodeURIComponent(section)}`, [section])
  const downloadButton = (
    <Button
      variant="default"
      leftSection={<IconDownload size={16} />}
      renderRoot={(props) => <a href={download} download="join.conf" {...props} />}
    >
      Download join.conf
    </Button>
  )
  return (
    <ShownOnce
      secret={section}
      label="Section"
      advice={`It lets one machine join as ${machine.name} in ${cloud}.`}
      actions={downloadButton}
      onClose={onClose}
    >
      <Text size="sm">Pass it to the machine in one of these ways:</Text>
      <List size="sm" spacing={4}>
        <List.Item>Add the section unchanged to the machine’s user-data or to a sealed context.</List.Item>
        <List.Item>
          Save it as <Code>/etc/muster/join.conf</Code>, readable only by root (<Code>chmod 0600</Code>). The agent
          picks it up within seconds.
        </List.Item>
      </List>
      <JoinStatus machine={machine} mesh={mesh} />
    </ShownOnce>
  )
}

/** Counts down to the token's expiry, or confirms that the machine has joined. */
function JoinStatus({ machine, mesh }: Pick<JoinSectionProps, 'machine' | 'mesh'>) {
  const now = useNow(1_000)
  const leftMs = Date.parse(machine.expiresAt) - now
  if (findHolder(mesh, machine) !== undefined) {
    return (
      <Group gap={6} role="status">
        <IconCheck size={16} color="var(--mantine-color-teal-text)" aria-hidden />
        <Text size="sm">The machine has joined.</Text>
      </Group>
    )
  }
  const isOver = leftMs <= 0
  const Icon = isOver ? IconHourglassOff : IconHourglass
  return (
    <Group gap={6}>
      <Icon size={16} aria-hidden />
      <Text size="sm" role="timer">
        {isOver
          ? 'The token has expired. Close this dialog and create a new one.'
          : `Not used yet. Expires in ${formatShortDuration(leftMs)}.`}
      </Text>
    </Group>
  )
}
