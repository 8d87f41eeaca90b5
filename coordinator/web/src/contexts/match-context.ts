import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'

/** Whether every search term occurs in the context's name, description or owner. */
export function matchesContext(context: Context, search: string): boolean {
  const text = `${context.name} ${context.description} ${context.owner ?? ''}`.toLowerCase()
  const terms = search.toLowerCase().split(/\s+/)
  return terms.every((terms) => text.includes(terms))
}
