import { Group, Text } from '@mantine/core'
import type { ClusterMachineState } from '@muster/protocol/wire/cluster-machines.ts'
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

import { type Look, StateBadge } from '../shell/state-badge.tsx'

/** How a state looks: never by color alone. In the order in which machines go through them. */
export const MACHINE_LOOKS: Readonly<Record<ClusterMachineState, Look>> = {
  waiting: { words: 'waiting', color: 'yellow', icon: IconClockPause },
  starting: { words: 'starting', color: 'blue', icon: IconHourglass },
  ready: { words: 'ready', color: 'teal', icon: IconCheck },
  updating: { words: 'updating context', color: 'blue', icon: IconRefresh },
  failed: { words: 'context failed', color: 'red', icon: IconX },
  drained: { words: 'drained', color: 'yellow', icon: IconTool },
  leaving: { words: 'leaving', color: 'gray', icon: IconDoorExit },
  joined: { words: 'joined', color: 'teal', icon: IconLink },
  silent: { words: 'unreachable', color: 'gray', icon: IconWifiOff },
}

/** In the order in which people want to know them. */
const STATES = ['ready', 'joined', 'starting', 'waiting', 'updating', 'failed', 'silent', 'drained', 'leaving'] as const

/** How many machines are in which state, by icon, number and words. */
export function StateCounts({ counts }: { readonly counts: Readonly<Partial<Record<ClusterMachineState, number>>> }) {
  return STATES.map((state) => {
    const { words, color, icon: Icon } = MACHINE_LOOKS[state]
    const count = counts[state] ?? 0
    return (
      count > 0 && (
        <Group key={state} gap={4} wrap="nowrap">
          <Icon size={14} color={`var(--mantine-color-${color}-text)`} aria-hidden />
          <Text size="sm" className="nowrap">
            {count} {words}
          </Text>
        </Group>
      )
    )
  })
}

/** State of a machine in words, with an icon and a color. */
export function MachineStateBadge({ state }: { readonly state: ClusterMachineState }) {
  return <StateBadge look={MACHINE_LOOKS[state]} />
}
