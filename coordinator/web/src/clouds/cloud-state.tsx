import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { IconAlertTriangle, IconCheck, IconHourglass, IconPower, IconWifiOff } from '@tabler/icons-react'
import { type Look, StateBadge } from '../shell/state-badge.tsx'
import { type CloudHealth, healthOf } from './cloud-health.ts'

const LOOKS: Readonly<Record<CloudHealth, Look>> = {
  ready: { words: 'Ready', color: 'teal', icon: IconCheck },
  problem: { words: 'Degraded', color: 'orange', icon: IconAlertTriangle },
  off: { words: 'Disabled', color: 'gray', icon: IconPower },
  silent: { words: 'Offline', color: 'yellow', icon: IconWifiOff },
  'no-agent': { words: 'No agent yet', color: 'blue', icon: IconHourglass },
}

/** How a cloud is, in words, with an icon and a color. */
export function CloudStateBadge({ cloud }: { readonly cloud: Cloud }) {
  return <StateBadge look={LOOKS[healthOf(cloud)]} />
}
