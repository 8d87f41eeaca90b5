import type { Context } from './contexts.ts'
import type { Machine } from './machines.ts'

/** The latest version of the context that a machine has, when the machine has an older one. */
export function newerVersion(
  { status: { context } }: Pick<Machine, 'status'>,
  contexts: readonly Context[] | undefined,
): number | undefined {
  const latest = contexts?.find(({ id }) => id === context?.id)?.latest.version
  return context?.version !== undefined && latest !== undefined && latest > context.version ? latest : undefined
}
