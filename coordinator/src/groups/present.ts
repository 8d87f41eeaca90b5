import type { Group, Invitation } from '@muster/protocol/wire/accounts/groups.ts'
import type { StoredInvitation } from '../store/sharing/group-invitations.ts'
import type { ListedGroup } from '../store/sharing/groups.ts'
import { wireTime } from '../wire-time.ts'

/** A group as its members see it. */
export function presentGroup({ id, owner, name, memberCount, createdAt }: ListedGroup): Group {
  return { id, owner, name, memberCount, createdAt: wireTime(createdAt) }
}

/** An invitation without its secret. */
export function presentInvitation({ id, createdAt, expiresAt, usesLeft }: StoredInvitation): Invitation {
  return { id, createdAt: wireTime(createdAt), expiresAt: wireTime(expiresAt), usesLeft }
}
