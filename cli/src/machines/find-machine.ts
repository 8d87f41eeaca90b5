import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { OwnerFilter } from '@muster/protocol/api/shares-api.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'

/** Lists the account's machines, or those shared with it, newest first. */
export async function listMachines(
  deps: CliDeps,
  api: ApiClient,
  whose: OwnerFilter = {},
): Promise<readonly Machine[]> {
  return await allItems((page) => api.machines.list({ ...page, ...whose }), { signal: deps.signal })
}

/**
 * Finds a machine by ID or unique name. An `OWNER/` prefix selects a shared machine.
 *
 * @throws {CliError} not-found; usage - the name is ambiguous
 */
export async function findMachine(deps: CliDeps, api: ApiClient, reference: string): Promise<Machine> {
  const slash = reference.indexOf('/')
  const whose = slash === -1 ? {} : { owner: reference.slice(0, slash) }
  const key = reference.slice(slash + 1)
  const found = (await listMachines(deps, api, whose)).filter(({ id, name }) => id === key || name === key)
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `You have no machine named "${reference}"`, {
      hint: 'Run "muster machine list" to see your machines.',
    })
  }
  if (second !== undefined) {
    const ids = found.map(({ id }) => `${reference.slice(0, slash + 1)}${id}`).join(', ')
    throw new CliError('usage', `Multiple machines are named "${reference}"`, { hint: `Specify one by ID: ${ids}` })
  }
  return first
}

/** Formats a machine's context as `NAME@VERSION`, or returns an empty string if it has none. */
export function describeContext({ status }: Machine): string {
  if (status.context === undefined) return ''
  const { name, version } = status.context
  return version === undefined ? name : `${name}@${version}`
}
