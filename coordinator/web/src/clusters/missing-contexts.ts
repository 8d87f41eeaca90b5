import type { ReadyContext } from '@muster/contexts/context/ready-context.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters.ts'

/** Ready contexts that a definition names and the account lacks; those of other names are the owner's own affair. */
export function missingReady(
  cluster: NewCluster | undefined,
  owned: readonly { readonly name: string }[],
  ready: readonly ReadyContext[],
): readonly ReadyContext[] {
  const wanted = new Set(cluster?.services.map(({ context }) => context))
  const present = new Set(owned.map(({ name }) => name))
  return ready.filter(({ name }) => wanted.has(name) && !present.has(name))
}
