import { Group, Text } from '@mantine/core'
import { IconAlertTriangle, IconCheck, IconClockPause, IconHourglass, IconTool, IconWifiOff } from '@tabler/icons-react'
import type { Look } from '../shell/state-badge.tsx'
import type { DeploymentState } from './deployment-state.ts'

const LOOKS: Readonly<Record<DeploymentState, Look>> = {
  silent: { words: 'An agent is offline: its last report may be out of date', color: 'yellow', icon: IconWifiOff },
  ready: { words: 'All machines are ready', color: 'teal', icon: IconCheck },
  drained: { words: 'Ready, with some machines drained', color: 'yellow', icon: IconTool },
  failed: { words: 'Some contexts failed to apply', color: 'red', icon: IconAlertTriangle },
  growing: { words: 'Machines are starting', color: 'blue', icon: IconHourglass },
  waiting: { words: 'Machines are waiting to launch', color: 'yellow', icon: IconClockPause },
  shrinking: { words: 'Scaling down', color: 'gray', icon: IconHourglass },
  ending: { words: 'Terminating all machines', color: 'gray', icon: IconClockPause },
  ended: { words: 'The cluster is stopped', color: 'gray', icon: IconCheck },
}

/** The state of a deployment in one line, which screen readers hear when it changes. */
export function DeploymentSummary({ state }: { readonly state: DeploymentState }) {
  const { words, color, icon: Icon } = LOOKS[state]
  return (
    <Group gap={8} role="status" wrap="nowrap">
      <Icon size={20} color={`var(--mantine-color-${color}-text)`} aria-hidden style={{ flexShrink: 0 }} />
      <Text fw={600}>{words}</Text>
    </Group>
  )
}
