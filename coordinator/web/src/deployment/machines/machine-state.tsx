import { Group, Text } from '@mantine/core'
import type { ClusterMachineState } from '@muster/protocol/wire/clusters/cluster-machines.ts'
import {
  IconCheck,
  IconClockPause,
  IconDoorExit,
  IconHourglass,
  IconLink,
  IconRefresh,
  IconTool,
  IconWifiOff,
  IconX,
} from '@tabler/icons-react'

import { StateBadge, type StatusStyle } from '../../shell/state-badge.tsx'

/** Label, color and icon for each state, in lifecycle order. Color is never the only cue. */
export const MACHINE_STYLES: Readonly<Record<ClusterMachineState, StatusStyle>> = {
  waiting: { label: 'waiting', color: 'yellow', icon: IconClockPause },
  starting: { label: 'starting', color: 'blue', icon: IconHourglass },
  ready: { label: 'ready', color: 'teal', icon: IconCheck },
  updating: { label: 'updating context', color: 'blue', icon: IconRefresh },
  failed: { label: 'context failed', color: 'red', icon: IconX },
  drained: { label: 'drained', color: 'yellow', icon: IconTool },
  leaving: { label: 'leaving', color: 'gray', icon: IconDoorExit },
  joined: { label: 'joined', color: 'teal', icon: IconLink },
  silent: { label: 'unreachable', color: 'gray', icon: IconWifiOff },
}

/** Machine states in display order, most relevant first. */
const STATES = ['ready', 'joined', 'starting', 'waiting', 'updating', 'failed', 'silent', 'drained', 'leaving'] as const

/** Shows the number of machines in each state, with an icon and a label. */
export function StateCounts({ counts }: { readonly counts: Readonly<Partial<Record<ClusterMachineState, number>>> }) {
  return STATES.map((state) => {
    const { label, color, icon: Icon } = MACHINE_STYLES[state]
    const count = counts[state] ?? 0
    return (
      count > 0 && (
        <Group key={state} gap={4} wrap="nowrap">
          <Icon size={14} color={`var(--mantine-color-${color}-text)`} aria-hidden />
          <Text size="sm" className="nowrap">
            {count} {label}
          </Text>
        </Group>
      )
    )
  })
}

/** Badge for a cluster machine's state. */
export function MachineStateBadge({ state }: { readonly state: ClusterMachineState }) {
  return <StateBadge appearance={MACHINE_STYLES[state]} />
}
