import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconAlertTriangle, IconCheck, IconHourglass, IconPower, IconWifiOff } from '@tabler/icons-react'
import { StateBadge, type StatusStyle } from '../shell/state-badge.tsx'
import { type CloudHealth, healthOf } from './cloud-health.ts'

const STYLES: Readonly<Record<CloudHealth, StatusStyle>> = {
  ready: { label: 'Ready', color: 'teal', icon: IconCheck },
  problem: { label: 'Degraded', color: 'orange', icon: IconAlertTriangle },
  off: { label: 'Turned off', color: 'gray', icon: IconPower },
  silent: { label: 'Offline', color: 'yellow', icon: IconWifiOff },
  'no-agent': { label: 'No agent yet', color: 'blue', icon: IconHourglass },
}

/** Badge for a cloud's health. */
export function CloudStateBadge({ cloud }: { readonly cloud: Cloud }) {
  return <StateBadge appearance={STYLES[healthOf(cloud)]} />
}
