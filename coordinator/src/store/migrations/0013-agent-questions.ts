import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

/** Adds console requests for cloud agents, and their sealed responses. */
export const consoleRequests: Migration = {
  async up(db: Kysely<unknown>) {
    await db.schema
      .createTable('agent_questions')
      .addColumn('id', 'text', (column) => column.primaryKey())
      .addColumn('cloud_id', 'text', (column) => column.notNull().references('clouds.id').onDelete('cascade'))
      .addColumn('expires_at', 'bigint', (column) => column.notNull())
      .addColumn('due_at', 'bigint', (column) => column.notNull())
      .addColumn('question', 'text', (column) => column.notNull())
      .addColumn('answer', 'text')
      .execute()
    await db.schema.createIndex('agent_questions_by_cloud').on('agent_questions').column('cloud_id').execute()
  },
}
