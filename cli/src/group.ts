import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Group } from '@muster/protocol/wire/groups.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { CliError } from './cli-error.ts'
import type { CliWorld } from './world.ts'

/** A group by `OWNER/NAME`, or by its name alone when it is one's own. @throws {CliError} not-found */
export async function findGroup({ signal }: CliWorld, api: ApiClient, wanted: string): Promise<Group> {
  const { account } = await api.accounts.session({ signal })
  const reference = wanted.includes('/') ? wanted : referenceOf({ owner: account.login, name: wanted })
  const found = (await api.groups.list({ signal })).items.find((group) => referenceOf(group) === reference)
  if (found !== undefined) return found
  throw new CliError('not-found', `You are in no group named "${wanted}"`, {
    hint: 'See them with "muster group list".',
  })
}
