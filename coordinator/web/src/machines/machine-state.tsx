import { Badge, Group } from '@mantine/core'
import { needsDecision, waitsForOwner } from '@muster/protocol/format/apply-result.ts'
import type { Machine, MachineState, MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import {
  IconAlertTriangle,
  IconCheck,
  IconCircleDashed,
  IconForms,
  IconPlayerPlay,
  IconWifiOff,
} from '@tabler/icons-react'
import type { StatusStyle } from '../shell/state-badge.tsx'

const STYLES: Readonly<Record<MachineState, StatusStyle>> = {
  paired: { label: 'Paired, no context yet', color: 'gray', icon: IconCircleDashed },
  applying: { label: 'Applying', color: 'blue', icon: IconPlayerPlay },
  configured: { label: 'Configured', color: 'teal', icon: IconCheck },
  partial: { label: 'Partly applied', color: 'yellow', icon: IconAlertTriangle },
  failed: { label: 'Failed', color: 'red', icon: IconAlertTriangle },
}

const TO_FILL_IN: StatusStyle = { label: 'Needs parameters', color: 'yellow', icon: IconForms }
const TO_DECIDE: StatusStyle = { ...TO_FILL_IN, label: 'Needs a decision' }
const COPIED: StatusStyle = { label: 'Copied disk', color: 'red', icon: IconAlertTriangle }

/** Whether a machine needs its owner's attention, because its apply failed, even in part, or an update waits for her. */
export function needsAttention({ status, copies }: Machine): boolean {
  if (copies !== undefined) return true
  return status.state === 'failed' || status.state === 'partial' || waitsForOwner(status.lastApply)
}

function styleOf({ state, lastApply }: MachineStatus): StatusStyle {
  if (state === 'applying' || !waitsForOwner(lastApply)) return STYLES[state]
  return needsDecision(lastApply) ? TO_DECIDE : TO_FILL_IN
}

/** Badge for a machine's state, with an additional badge if it is offline. */
export function MachineStateBadge({ machine }: { readonly machine: Machine }) {
  const { label, color, icon: Icon } = machine.copies === undefined ? styleOf(machine.status) : COPIED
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
        {label}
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
