import type { Db } from '../query.ts'

/** An invitation link for a group. */
export interface StoredInvitation {
  readonly id: string
  readonly groupId: string
  readonly createdAt: number
  readonly expiresAt: number
  readonly usesLeft: number
}

/** Queries for group invitations. */
export interface GroupInvitationStore {
  insert(invitation: StoredInvitation, tokenHash: string): Promise<void>
  /** Returns the valid invitation with this token. */
  byToken(tokenHash: string, now: number): Promise<StoredInvitation | undefined>
  /** Returns a group's valid invitations, newest first. */
  of(groupId: string, now: number): Promise<readonly StoredInvitation[]>
  /** Consumes one use. */
  countUse(id: string): Promise<void>
  /** @returns false if the group has no such invitation */
  remove(groupId: string, id: string): Promise<boolean>
  deleteExpired(now: number): Promise<void>
}

/** Creates the queries for invitations. */
export function createGroupInvitationStore(db: Db): GroupInvitationStore {
  const live = (now: number) =>
    db
      .selectFrom('group_invitations')
      .select(['id', 'group_id as groupId', 'created_at as createdAt', 'expires_at as expiresAt'])
      .select('uses_left as usesLeft')
      .where('expires_at', '>', now)
      .where('uses_left', '>', 0)
  return {
    async insert({ id, groupId, createdAt, expiresAt, usesLeft }, tokenHash) {
      const times = { created_at: createdAt, expires_at: expiresAt }
      await db
        .insertInto('group_invitations')
        .values({ id, group_id: groupId, token_hash: tokenHash, ...times, uses_left: usesLeft })
        .execute()
    },
    byToken: (tokenHash, now) => live(now).where('token_hash', '=', tokenHash).executeTakeFirst(),
    of: (groupId, now) => live(now).where('group_id', '=', groupId).orderBy('id', 'desc').execute(),
    async countUse(id) {
      const fewer = db.updateTable('group_invitations').set((eb) => ({ uses_left: eb('uses_left', '-', 1) }))
      await fewer.where('id', '=', id).execute()
    },
    async remove(groupId, id) {
      const query = db.deleteFrom('group_invitations').where('group_id', '=', groupId).where('id', '=', id)
      return (await query.executeTakeFirst()).numDeletedRows > 0n
    },
    async deleteExpired(now) {
      await db.deleteFrom('group_invitations').where('expires_at', '<=', now).execute()
    },
  }
}
