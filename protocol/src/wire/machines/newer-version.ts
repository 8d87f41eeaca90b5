import type { Context } from '../contexts/contexts.ts'
import type { Machine } from './machines.ts'

/** The latest version of a machine's context, if the machine has an older one. */
export function newerVersion(
  { status: { context } }: Pick<Machine, 'status'>,
  contexts: readonly Context[] | undefined,
): number | undefined {
  const latest = contexts?.find(({ id }) => id === context?.id)?.latest.version
  return context?.version !== undefined && latest !== undefined && latest > context.version ? latest : undefined
}
