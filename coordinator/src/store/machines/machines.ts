import type { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import type { Selectable } from 'kysely'
import type { Access } from '../../access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db, PageRequest } from '../query.ts'
import type { MachinesTable } from '../schema/tables.ts'

/** The owner's latest request to show a PIN on the machine's console. */
export interface StoredPinRequest {
  readonly id: string
  /** Epoch ms after which the request is no longer delivered. */
  readonly expiresAt: number
}

/** The agent processes that have recently polled with a machine's token. */
export interface AgentRuns {
  /** The one that polled last is at the end. */
  readonly recent: readonly { readonly id: string; readonly address: string | null }[]
  /** How often in a row an earlier run has polled again after a later one. */
  readonly returns: number
  /** Epoch ms of the last return. */
  readonly returnedAt: number
}

/** A paired machine. */
export interface StoredMachine {
  readonly id: string
  readonly ownerId: string
  readonly name: string
  readonly publicKey: string
  readonly tokenHash: string
  /** Incremented on each edit by the owner; used in the ETag. */
  readonly revision: number
  readonly pairedAt: number
  readonly lastSeenAt: number
  readonly status: MachineStatus
  /** A `MachineKeys` statement, signed by the client that paired the machine. */
  readonly keys: string | null
  readonly pinRequest: StoredPinRequest | null
  readonly runs: AgentRuns | null
}

/** How many machines run one version of a context. */
export interface VersionUse {
  readonly contextId: string
  readonly version: number
  readonly machineCount: number
}

/** Maximum ids per statement. */
const BATCH = 1000

/** Queries for paired machines. */
export function createMachineStore(db: Db) {
  const from = () => db.selectFrom('machines').selectAll()
  const byToken = prepareQuery(db, (tokenHash: string) => from().where('token_hash', '=', tokenHash))
  const usesOf = prepareQuery(db, (owner: string, contextIds: readonly string[]) =>
    db
      .selectFrom('machines')
      .select(['context_id as contextId', 'context_version as version'])
      .select((eb) => eb.fn.countAll<number>().as('machineCount'))
      .where('owner_id', '=', owner)
      .where('context_id', 'in', contextIds)
      .groupBy(['context_id', 'context_version']),
  )
  return {
    async insert(machine: StoredMachine): Promise<void> {
      await db.insertInto('machines').values(toRow(machine)).execute()
    },
    async find(access: Access, id: string): Promise<StoredMachine | undefined> {
      const row = await from().where('id', '=', id).where('owner_id', '=', access.owner).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async byToken(tokenHash: string): Promise<StoredMachine | undefined> {
      const [row] = await byToken(tokenHash)
      return row === undefined ? undefined : fromRow(row)
    },
    async byPublicKey(ownerId: string, publicKey: string): Promise<StoredMachine | undefined> {
      const row = await from().where('owner_id', '=', ownerId).where('public_key', '=', publicKey).executeTakeFirst()
      return row === undefined ? undefined : fromRow(row)
    },
    async list(access: Access, page: PageRequest): Promise<readonly StoredMachine[]> {
      let query = from().where('owner_id', '=', access.owner)
      if (page.after !== undefined) query = query.where('id', '<', page.after)
      const rows = await query.orderBy('id', 'desc').limit(page.limit).execute()
      return rows.map(fromRow)
    },
    /** Returns those of the ids that are accessible machines. */
    async reachable(access: Access, ids: readonly string[]): Promise<ReadonlySet<string>> {
      const query = db.selectFrom('machines').select('id').where('owner_id', '=', access.owner)
      return new Set((await query.where('id', 'in', [...ids]).execute()).map(({ id }) => id))
    },
    async count(ownerId: string): Promise<number> {
      const row = await db
        .selectFrom('machines')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('owner_id', '=', ownerId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    /** Updates everything except the owner. */
    async update(machine: StoredMachine): Promise<void> {
      const { id: _id, owner_id: _owner, ...changed } = toRow(machine)
      await db.updateTable('machines').set(changed).where('id', '=', machine.id).execute()
    },
    async seen(ids: readonly string[], at: number): Promise<void> {
      for (let from = 0; from < ids.length; from += BATCH) {
        const batch = ids.slice(from, from + BATCH)
        await db.updateTable('machines').set({ last_seen_at: at }).where('id', 'in', batch).execute()
      }
    },
    async remove(id: string): Promise<void> {
      await db.deleteFrom('machines').where('id', '=', id).execute()
    },
    async removeOfOwner(ownerId: string): Promise<number> {
      const removed = await db.deleteFrom('machines').where('owner_id', '=', ownerId).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
    /** Counts the machines of all accounts that have this context and were seen after `seenAfter`. */
    async countWith(contextId: string, seenAfter: number): Promise<number> {
      const row = await db
        .selectFrom('machines')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('context_id', '=', contextId)
        .where('last_seen_at', '>', seenAfter)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    /** Counts accessible machines by version of these contexts. Unused versions are omitted. */
    async usesOf({ owner }: Access, contextIds: readonly string[]): Promise<readonly VersionUse[]> {
      if (contextIds.length === 0) return []
      return (await usesOf(owner, contextIds)).map((row) => ({
        contextId: row.contextId ?? '',
        version: row.version ?? 0,
        machineCount: Number(row.machineCount),
      }))
    },
  }
}

function toRow(machine: StoredMachine): Selectable<MachinesTable> {
  return {
    id: machine.id,
    owner_id: machine.ownerId,
    name: machine.name,
    public_key: machine.publicKey,
    token_hash: machine.tokenHash,
    revision: machine.revision,
    paired_at: machine.pairedAt,
    last_seen_at: machine.lastSeenAt,
    status: JSON.stringify(machine.status),
    context_id: machine.status.context?.id ?? null,
    context_version: machine.status.context?.version ?? null,
    keys: machine.keys,
    pin_request: machine.pinRequest === null ? null : JSON.stringify(machine.pinRequest),
    agent_runs: machine.runs === null ? null : JSON.stringify(machine.runs),
  }
}

function fromRow(row: Selectable<MachinesTable>): StoredMachine {
  return {
    id: row.id,
    ownerId: row.owner_id,
    name: row.name,
    publicKey: row.public_key,
    tokenHash: row.token_hash,
    revision: row.revision,
    pairedAt: row.paired_at,
    lastSeenAt: row.last_seen_at,
    status: JSON.parse(row.status),
    keys: row.keys,
    pinRequest: row.pin_request === null ? null : JSON.parse(row.pin_request),
    runs: row.agent_runs === null ? null : JSON.parse(row.agent_runs),
  }
}
