import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { WhoseOptions } from '@muster/protocol/api/shares-api.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { CliError } from './cli-error.ts'
import type { CliWorld } from './world.ts'

/** All machines of the account, or of others, the newest first. */
export async function listMachines(
  world: CliWorld,
  api: ApiClient,
  whose: WhoseOptions = {},
): Promise<readonly Machine[]> {
  return await allItems((page) => api.machines.list({ ...page, ...whose }), { signal: world.signal })
}

/**
 * A machine by its id, or by its name when only one has it; with `OWNER/` before it, one of somebody else.
 *
 * @throws {CliError} not-found; usage - several machines have this name
 */
export async function findMachine(world: CliWorld, api: ApiClient, wanted: string): Promise<Machine> {
  const slash = wanted.indexOf('/')
  const whose = slash === -1 ? {} : { owner: wanted.slice(0, slash) }
  const key = wanted.slice(slash + 1)
  const found = (await listMachines(world, api, whose)).filter(({ id, name }) => id === key || name === key)
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `You have no machine named "${wanted}"`, {
      hint: 'See them with "muster machine list".',
    })
  }
  if (second !== undefined) {
    const ids = found.map(({ id }) => `${wanted.slice(0, slash + 1)}${id}`).join(', ')
    throw new CliError('usage', `Several machines are named "${wanted}"`, { hint: `Use an id: ${ids}` })
  }
  return first
}

/** Name and version of the context that a machine has, empty without one. */
export function describeContext({ status }: Machine): string {
  if (status.context === undefined) return ''
  const { name, version } = status.context
  return version === undefined ? name : `${name}@${version}`
}
