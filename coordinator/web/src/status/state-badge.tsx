import { Group, Text } from '@mantine/core'
import { DISPLAY_ORDER } from '@muster/clusters/status/state-counts.ts'
import type { State, StateCounts } from '@muster/protocol/wire/clusters/status.ts'
import {
  IconAlertTriangle,
  IconCheck,
  IconDoorExit,
  IconHourglass,
  IconMoon,
  IconPlayerStop,
  IconTrash,
  IconWifiOff,
  IconX,
} from '@tabler/icons-react'
import { StateBadge, type StatusStyle } from '../shell/state-badge.tsx'

/** Label, color and icon for each state of a cluster or its machines. Color is never the only cue. */
export const STATE_STYLES: Readonly<Record<State, StatusStyle>> = {
  starting: { label: 'starting', color: 'blue', icon: IconHourglass },
  ready: { label: 'ready', color: 'teal', icon: IconCheck },
  degraded: { label: 'degraded', color: 'yellow', icon: IconAlertTriangle },
  failed: { label: 'failed', color: 'red', icon: IconX },
  unreachable: { label: 'unreachable', color: 'orange', icon: IconWifiOff },
  stopped: { label: 'stopped', color: 'gray', icon: IconPlayerStop },
  asleep: { label: 'asleep', color: 'gray', icon: IconMoon },
  draining: { label: 'draining', color: 'gray', icon: IconDoorExit },
  deleting: { label: 'deleting', color: 'gray', icon: IconTrash },
}

/** Badge for the state of a cluster or one of its machines. */
export function ClusterStateBadge({ state }: { readonly state: State }) {
  return <StateBadge appearance={STATE_STYLES[state]} />
}

/** Shows the number of machines in each state, with an icon and a label. */
export function CountsText({ counts }: { readonly counts: StateCounts }) {
  return (
    <Group gap="sm" style={{ rowGap: 2 }}>
      {DISPLAY_ORDER.filter((state) => counts[state] !== undefined).map((state) => {
        const { label, color, icon: Icon } = STATE_STYLES[state]
        return (
          <Group key={state} gap={4} wrap="nowrap">
            <Icon size={14} color={`var(--mantine-color-${color}-text)`} aria-hidden />
            <Text size="sm" component="span" className="nowrap">
              {counts[state]} {label}
            </Text>
          </Group>
        )
      })}
    </Group>
  )
}
