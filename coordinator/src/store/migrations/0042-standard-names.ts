import type { Kysely } from 'kysely'
import type { Migration } from 'kysely/migration'

const TABLES = [
  ['agent_questions', 'console_requests'],
  ['cloud_offers', 'cloud_catalogs'],
  ['familiar_places', 'known_locations'],
  ['machine_hand_overs', 'machine_transfers'],
  ['order_answers', 'order_responses'],
] as const

const COLUMNS = [
  ['access_requests', 'asked_at', 'requested_at'],
  ['cloud_access', 'hand_over', 'transfer'],
  ['cloud_catalogs', 'offer', 'catalog'],
  ['cloud_catalogs', 'offered_at', 'reported_at'],
  ['console_requests', 'question', 'request'],
  ['console_requests', 'answer', 'response'],
  ['deployments', 'parcel', 'bundle'],
  ['known_locations', 'place', 'location'],
  ['machine_transfers', 'offer', 'access_list'],
] as const

/** Renames tables and columns to the terms that the code uses. */
export const standardNames: Migration = {
  async up(db: Kysely<unknown>) {
    for (const [from, to] of TABLES) await db.schema.alterTable(from).renameTo(to).execute()
    for (const [table, from, to] of COLUMNS) await db.schema.alterTable(table).renameColumn(from, to).execute()
  },
}
