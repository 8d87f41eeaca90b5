import { digestText } from '@muster/contexts/context/digest.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { followsContext, notifyFollowers } from '@muster/protocol/orders/followers.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import type { QueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { sessionQuery } from '../api/queries.ts'
import { ownerQuery } from './owner-query.ts'

/**
 * Sends a newly saved version to the machines that follow its context. If that fails, the version stays saved and those
 * machines are shown as outdated.
 */
export async function sendToFollowers(queries: QueryClient, context: Context, text: string): Promise<void> {
  try {
    const machines = await allItems((page) => api.machines.list(page), {})
    if (!machines.some((machine) => followsContext(machine, context.id))) return
    const session = await queries.ensureQueryData(sessionQuery)
    if (session === null) return
    const { client } = await queries.ensureQueryData(ownerQuery(session.account.id))
    const { id, name, latest } = context
    const reference = { id, name, version: latest.version, digest: digestText(text) }
    await notifyFollowers(client, machines, { context: reference, text, isStrict: false })
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
  }
}
