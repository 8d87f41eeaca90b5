import type { MemberStatus } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { IconCheck, IconDoorExit, IconQuestionMark, IconX } from '@tabler/icons-react'
import { StateBadge, type StatusStyle } from '../../shell/state-badge.tsx'

/** Label, color and icon for each status. Color is never the only cue. */
export const STATUS_STYLES: Readonly<Record<MemberStatus, StatusStyle>> = {
  alive: { label: 'Alive', color: 'teal', icon: IconCheck },
  suspect: { label: 'Suspect', color: 'yellow', icon: IconQuestionMark },
  gone: { label: 'Gone', color: 'red', icon: IconX },
  left: { label: 'Left', color: 'gray', icon: IconDoorExit },
}

/** Badge for a member's status. */
export function MemberStatusBadge({ status }: { readonly status: MemberStatus }) {
  return <StateBadge appearance={STATUS_STYLES[status]} />
}
