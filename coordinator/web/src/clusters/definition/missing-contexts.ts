import type { ReadyContext } from '@muster/contexts/context/ready-context.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'

/**
 * Returns the built-in contexts that a definition references but the account does not have. Other missing contexts are
 * ignored.
 */
export function missingReady(
  cluster: NewCluster | undefined,
  owned: readonly { readonly name: string }[],
  ready: readonly ReadyContext[],
): readonly ReadyContext[] {
  const referenced = new Set(cluster?.services.map(({ context }) => context))
  const present = new Set(owned.map(({ name }) => name))
  return ready.filter(({ name }) => referenced.has(name) && !present.has(name))
}
