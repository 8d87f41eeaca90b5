import type { SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'

type Named = Pick<SignedDefinition, 'cluster' | 'name'>

/**
 * The name under which a coordinator lists a cluster that it has recovered from an agent, if the signed name is taken. The
 * signed name never changes, because the machines' configuration depends on it.
 */
export function restoredNameOf({ cluster, name }: Named): string {
  return `${name.slice(0, 56)}-${cluster.slice(-6)}`
}

/** Whether a coordinator may list a signed cluster under this name. Any other name could pass it off as another cluster. */
export function isListedAs(signed: Named, name: string): boolean {
  return name === signed.name || name === restoredNameOf(signed)
}
