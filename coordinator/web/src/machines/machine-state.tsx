import { Badge, Group } from '@mantine/core'
import type { Machine, MachineState, MachineStatus } from '@muster/protocol/wire/machines.ts'
import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'
import {
  IconAlertTriangle,
  IconCheck,
  IconCircleDashed,
  IconForms,
  IconPlayerPlay,
  IconWifiOff,
} from '@tabler/icons-react'
import type { Look } from '../shell/state-badge.tsx'

const LOOKS: Readonly<Record<MachineState, Look>> = {
  paired: { words: 'Paired, no context yet', color: 'gray', icon: IconCircleDashed },
  applying: { words: 'Applying', color: 'blue', icon: IconPlayerPlay },
  configured: { words: 'Configured', color: 'teal', icon: IconCheck },
  failed: { words: 'Failed', color: 'red', icon: IconAlertTriangle },
}

const TO_FILL_IN: Look = { words: 'Needs parameters', color: 'yellow', icon: IconForms }

/** Whether a machine goes on only when its owner does something: its context failed, or asks for a value. */
export function needsOwner({ status }: Machine): boolean {
  return status.state === 'failed' || waitsForValues(status.lastApply)
}

function lookOf({ state, lastApply }: MachineStatus): Look {
  return state !== 'applying' && waitsForValues(lastApply) ? TO_FILL_IN : LOOKS[state]
}

/** State of a machine in words, with an icon and a color; a silent machine is said to be silent first. */
export function MachineStateBadge({ machine }: { readonly machine: Machine }) {
  const { words, color, icon: Icon } = lookOf(machine.status)
  const { progress } = machine.status
  const detail =
    machine.status.state === 'applying' && progress !== undefined ? ` ${progress.done}/${progress.total}` : ''
  return (
    <Group gap={6} wrap="wrap">
      <Badge
        color={color}
        variant="light"
        leftSection={<Icon size={12} />}
        tt="none"
        opacity={machine.isOnline ? 1 : 0.6}
      >
        {words}
        {detail}
      </Badge>
      {!machine.isOnline && (
        <Badge color="gray" variant="outline" leftSection={<IconWifiOff size={12} />} tt="none">
          Offline
        </Badge>
      )}
    </Group>
  )
}
