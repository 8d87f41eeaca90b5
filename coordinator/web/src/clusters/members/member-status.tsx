import type { MemberStatus } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { IconDoorExit, IconLink, IconQuestionMark, IconX } from '@tabler/icons-react'
import { StateBadge, type StatusStyle } from '../../shell/state-badge.tsx'

/** Label, color and icon for a member's liveness. Being alive is not green, because it does not mean being ready. */
export const STATUS_STYLES: Readonly<Record<MemberStatus, StatusStyle>> = {
  alive: { label: 'Alive', color: 'gray', icon: IconLink },
  suspect: { label: 'Suspect', color: 'yellow', icon: IconQuestionMark },
  gone: { label: 'Gone', color: 'red', icon: IconX },
  left: { label: 'Left', color: 'gray', icon: IconDoorExit },
}

/** Badge for a member's status. */
export function MemberStatusBadge({ status }: { readonly status: MemberStatus }) {
  return <StateBadge appearance={STATUS_STYLES[status]} />
}
