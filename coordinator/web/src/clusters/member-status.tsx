import type { MemberStatus } from '@muster/protocol/wire/cluster-mesh.ts'
import { IconCheck, IconDoorExit, IconQuestionMark, IconX } from '@tabler/icons-react'
import { type Look, StateBadge } from '../shell/state-badge.tsx'

/** How a status looks: never by color alone. */
export const STATUS_LOOKS: Readonly<Record<MemberStatus, Look>> = {
  alive: { words: 'Alive', color: 'teal', icon: IconCheck },
  suspect: { words: 'Suspect', color: 'yellow', icon: IconQuestionMark },
  gone: { words: 'Gone', color: 'red', icon: IconX },
  left: { words: 'Left', color: 'gray', icon: IconDoorExit },
}

/** Status of a member in words, with an icon and a color. */
export function MemberStatusBadge({ status }: { readonly status: MemberStatus }) {
  return <StateBadge look={STATUS_LOOKS[status]} />
}
