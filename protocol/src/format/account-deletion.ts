import type { AdministeredAccount } from '../wire/coordinator/administration.ts'
import { formatCount } from './count.ts'

/** Explains to an operator what deleting an account destroys. */
export function formatDeletion({ login, contexts, clusters, machines }: AdministeredAccount): string {
  const owned = `${formatCount(contexts, 'context')}, ${formatCount(clusters, 'cluster definition')} and the records of ${formatCount(machines, 'paired machine')}`
  return `This deletes everything that ${login} owns, even if it is shared or published: ${owned}, and their clouds, groups and tokens. Paired machines keep their configuration. It cannot be undone, and the username cannot be used again.`
}
