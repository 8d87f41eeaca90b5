import type { Change } from '@muster/contexts/resources/change.ts'
import type { ResourceKind } from '@muster/contexts/resources/resource.ts'
import { shorten } from '@muster/protocol/encoding/printable.ts'
import type { WireChange } from '@muster/protocol/wire/order-messages.ts'

/** Changes as they are sent for approval, in the order of the plan. */
export interface ShownChanges {
  readonly shown: readonly WireChange[]
  /** Changes in all. */
  readonly total: number
  /** How many changes of which kind found no room, for people. */
  readonly leftOut: readonly string[]
}

const MAX_TEXT_CHARS = 400

/** They run programs, or say who can sign in. */
const VITAL_KINDS: ReadonlySet<ResourceKind> = new Set([
  'script',
  'command',
  'service',
  'user',
  'group',
  'password',
  'ssh-key',
])

/**
 * As many changes as fit. What runs programs, removes something, concerns accounts or cannot be undone is never left out:
 * nobody shall approve that unseen.
 *
 * @param maxBytes - of the changes as JSON
 * @returns undefined when not even those fit
 */
export function showChanges(changes: readonly Change[], maxBytes: number): ShownChanges | undefined {
  const all = changes.flatMap((change) => entryOf(change))
  let room = maxBytes
  for (const { isVital, bytes } of all) if (isVital) room -= bytes
  if (room < 0) return undefined
  const shown: WireChange[] = []
  const leftOut = new Map<string, number>()
  for (const { isVital, bytes, wire, kind } of all) {
    if (!isVital) room -= bytes
    const name = `${wire.action} ${kind}`
    if (isVital || room >= 0) shown.push(wire)
    else leftOut.set(name, (leftOut.get(name) ?? 0) + 1)
  }
  return { shown, total: all.length, leftOut: [...leftOut].map(([name, count]) => `${name}: ${count}`) }
}

function entryOf({ action, kind, address, summary, undo }: Change) {
  if (action === 'none') return []
  const wire = { action, address: shorten(address, MAX_TEXT_CHARS), summary: shorten(summary, MAX_TEXT_CHARS), undo }
  const isVital = action === 'run' || action === 'remove' || undo === 'none' || VITAL_KINDS.has(kind)
  return [{ wire, kind, isVital, bytes: Buffer.byteLength(JSON.stringify(wire)) + 1 }]
}
