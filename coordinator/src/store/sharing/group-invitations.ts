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
export function createGroupInvitationStore(db: Db) {
  const live = (now: number) =>
    db
      .selectFrom('group_invitations')
      .select(['id', 'group_id as groupId', 'created_at as createdAt', 'expires_at as expiresAt'])
      .select('uses_left as usesLeft')
      .where('expires_at', '>', now)
      .where('uses_left', '>', 0)
  return {
    async insert({ id, groupId, createdAt, expiresAt, usesLeft }: StoredInvitation, tokenHash: string): Promise<void> {
      const times = { created_at: createdAt, expires_at: expiresAt }
      await db
        .insertInto('group_invitations')
        .values({ id, group_id: groupId, token_hash: tokenHash, ...times, uses_left: usesLeft })
        .execute()
    },
    /** Returns the valid invitation with this token. */
    byToken: (tokenHash: string, now: number): Promise<StoredInvitation | undefined> =>
      live(now).where('token_hash', '=', tokenHash).executeTakeFirst(),
    /** Returns a group's valid invitations, newest first. */
    of: (groupId: string, now: number): Promise<readonly StoredInvitation[]> =>
      live(now).where('group_id', '=', groupId).orderBy('id', 'desc').execute(),
    /** Consumes one use. */
    async countUse(id: string): Promise<void> {
      const fewer = db.updateTable('group_invitations').set((eb) => ({ uses_left: eb('uses_left', '-', 1) }))
      await fewer.where('id', '=', id).execute()
    },
    /** @returns false if the group has no such invitation */
    async remove(groupId: string, id: string): Promise<boolean> {
      const query = db.deleteFrom('group_invitations').where('group_id', '=', groupId).where('id', '=', id)
      return (await query.executeTakeFirst()).numDeletedRows > 0n
    },
    async deleteExpired(now: number): Promise<void> {
      await db.deleteFrom('group_invitations').where('expires_at', '<=', now).execute()
    },
  }
}
