import type { PendingConsoleRequest } from '@muster/protocol/wire/consoles.ts'
import type { Db } from './query.ts'

/** A question for the agent of a cloud. */
export interface StoredQuestion extends PendingConsoleRequest {
  readonly cloudId: string
  /** Nobody waits for its answer afterwards. */
  readonly expiresAt: number
}

/** One that waits, and when the agent is to get it. */
export interface WaitingQuestion extends PendingConsoleRequest {
  readonly dueAt: number
}

/** Questions of people for cloud agents. */
export interface AgentQuestionStore {
  insert(question: StoredQuestion): Promise<void>
  /**
   * Those without an answer, at most `limit`: first those that the agent has not had for longest, so that none keeps
   * others out.
   */
  waiting(cloudId: string, now: number, limit: number): Promise<readonly WaitingQuestion[]>
  /** The agent has them; it gets them again when it has not answered by then. */
  postpone(ids: readonly string[], dueAt: number): Promise<void>
  /** @returns false when nobody waits for it */
  answer(cloudId: string, id: string, answer: string): Promise<boolean>
  answerOf(id: string): Promise<string | undefined>
  remove(id: string): Promise<void>
  deleteExpired(now: number): Promise<void>
}

/** Creates the queries. */
export function createAgentQuestionStore(db: Db): AgentQuestionStore {
  return {
    async insert({ id, cloudId, expiresAt, question }) {
      const row = { id, cloud_id: cloudId, expires_at: expiresAt, due_at: 0, question, answer: null }
      await db.insertInto('agent_questions').values(row).execute()
    },
    waiting: (cloudId, now, limit) =>
      db
        .selectFrom('agent_questions')
        .select(['id', 'question', 'due_at as dueAt'])
        .where('cloud_id', '=', cloudId)
        .where('expires_at', '>', now)
        .where('answer', 'is', null)
        .orderBy('due_at')
        .orderBy('id')
        .limit(limit)
        .execute(),
    async postpone(ids, dueAt) {
      await db
        .updateTable('agent_questions')
        .set({ due_at: dueAt })
        .where('id', 'in', [...ids])
        .execute()
    },
    async answer(cloudId, id, answer) {
      const query = db.updateTable('agent_questions').set({ answer }).where('id', '=', id)
      const result = await query.where('cloud_id', '=', cloudId).executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    async answerOf(id) {
      const query = db.selectFrom('agent_questions').select('answer').where('id', '=', id)
      return (await query.executeTakeFirst())?.answer ?? undefined
    },
    async remove(id) {
      await db.deleteFrom('agent_questions').where('id', '=', id).execute()
    },
    async deleteExpired(now) {
      await db.deleteFrom('agent_questions').where('expires_at', '<=', now).execute()
    },
  }
}
