import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'

/** Lists the account's machines, newest first. */
export async function listMachines(deps: CliDeps, api: ApiClient): Promise<readonly Machine[]> {
  return await allItems((page) => api.machines.list(page), { signal: deps.signal })
}

/**
 * Finds a machine by ID or unique name.
 *
 * @throws {CliError} not-found; usage - the name is ambiguous, or is that of a cluster's machine
 */
export async function findMachine(deps: CliDeps, api: ApiClient, reference: string): Promise<Machine> {
  const found = (await listMachines(deps, api)).filter(({ id, name }) => id === reference || name === reference)
  const [first, second] = found
  if (first === undefined && reference.includes('/')) {
    throw new CliError('usage', `This works only for paired machines, and "${reference}" names a cluster's machine`, {
      hint: `To change it, edit the cluster's definition or context and run "muster up". To inspect it, run "muster machine show ${reference}", or log in with ssh.`,
    })
  }
  if (first === undefined) {
    throw new CliError('not-found', `You have no machine named "${reference}"`, {
      hint: 'Run "muster machine list" to see your machines.',
    })
  }
  if (second !== undefined) {
    const ids = found.map(({ id }) => id).join(', ')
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
