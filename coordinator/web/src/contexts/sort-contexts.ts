import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'

/** Sorts contexts by when they were last applied to a machine, most recent first, then by name. */
export function byLastUse(contexts: readonly Context[], machines: readonly Machine[]): readonly Context[] {
  const lastUse = new Map<string, string>()
  for (const { status, pairedAt } of machines) {
    const id = status.context?.id
    const at = status.lastApply?.finishedAt ?? pairedAt
    if (id !== undefined && at > (lastUse.get(id) ?? '')) lastUse.set(id, at)
  }
  return contexts.toSorted(
    (a, b) => (lastUse.get(b.id) ?? '').localeCompare(lastUse.get(a.id) ?? '') || a.name.localeCompare(b.name),
  )
}
