import type { Context } from '@muster/protocol/wire/contexts.ts'

/** Whether a context has each word of a search in its name, description or owner. */
export function matchesContext(context: Context, search: string): boolean {
  const text = `${context.name} ${context.description} ${context.owner ?? ''}`.toLowerCase()
  const words = search.toLowerCase().split(/\s+/)
  return words.every((word) => text.includes(word))
}
