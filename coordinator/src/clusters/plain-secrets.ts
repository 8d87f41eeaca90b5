import { findPlainSecrets, formatPlainSecretHint } from '@muster/clusters/deploy/fill-contexts.ts'
import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Caller, decideAccess } from '../access.ts'
import { ApiError } from '../http/errors/api-error.ts'
import { readPerson } from '../sharing/person.ts'
import type { Repositories } from '../store/repositories.ts'

/**
 * Refuses to store a definition that contains the value of a `secret` parameter. Contexts that the coordinator cannot
 * read are checked by the client when it deploys.
 *
 * @param owner - the cluster's owner, whose contexts the definition refers to
 * @throws {ApiError} invalid-cluster
 */
export async function requireNoPlainSecrets(
  read: Repositories,
  owner: Caller,
  { services }: ClusterDefinition,
): Promise<void> {
  for (const [index, service] of services.entries()) {
    const text = service.parameters === undefined ? undefined : await contextOf(read, owner, service)
    const errors = findPlainSecrets(text ?? '', service).map((key) => ({
      pointer: `/services/${index}/parameters/${key}`,
      detail: `is a secret, and a definition is stored as plain text. ${formatPlainSecretHint(key)}`,
    }))
    if (errors.length > 0) throw new ApiError('invalid-cluster', undefined, { errors })
  }
}

async function contextOf(read: Repositories, caller: Caller, { context = '' }: ClusterService) {
  const { owner, name, version } = readContextName(context) ?? {}
  if (name === undefined) return undefined
  const person = await readPerson(read, caller)
  const isOwn = owner === undefined || (await read.accounts.byLogin(owner))?.id === caller.accountId
  const filter = isOwn ? { name } : { name, from: { login: owner } }
  const [found] = await read.contexts.list(decideAccess(person, 'read'), filter, { limit: 1 })
  return found && (await read.versions.body(found.id, version ?? found.latest.version))
}
