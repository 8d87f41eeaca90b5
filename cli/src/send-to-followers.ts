import { digestText } from '@muster/contexts/context/digest.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { followsContext, tellFollowers } from '@muster/protocol/orders/followers.ts'
import type { Context } from '@muster/protocol/wire/contexts.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { listMachines } from './machine.ts'
import { openOwnerClient } from './owner-client.ts'
import type { CliWorld } from './world.ts'

/**
 * Sends a new version to the machines that follow its context: the coordinator cannot, since it may not read what it passes
 * on. Says so where a token is not good enough for that.
 */
export async function sendToFollowers(world: CliWorld, api: ApiClient, context: Context, text: string): Promise<void> {
  const { terminal, signal } = world
  try {
    const machines = await listMachines(world, api)
    if (!machines.some((machine) => followsContext(machine, context.id))) return
    const { id, name, latest } = context
    const reference = { id, name, version: latest.version, digest: digestText(text) }
    const client = await openOwnerClient(world, api)
    const sent = await tellFollowers(client, machines, { context: reference, text, isStrict: false }, signal)
    if (sent.told.length > 0) terminal.note(`Sent to the machines that follow it: ${namesOf(sent.told)}.`)
    if (sent.unknown.length === 0) return
    terminal.warn(`These follow it too, but do not obey this command line yet: ${namesOf(sent.unknown)}.`)
    terminal.warn('Let it in with "muster client link", then run: muster machine apply MACHINE CONTEXT')
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 403) throw error
    terminal.note('Machines that follow it were not told: this token may not speak with machines.')
  }
}

function namesOf(machines: readonly Machine[]): string {
  return machines.map(({ name }) => printable(name)).join(', ')
}
