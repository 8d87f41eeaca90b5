import type { Right } from '@muster/protocol/wire/sharing.ts'

/** What somebody may do with a thing, as a choice. */
export const RIGHT_CHOICES: readonly { readonly value: Right; readonly label: string }[] = [
  { value: 'read', label: 'view' },
  { value: 'use', label: 'use' },
  { value: 'edit', label: 'edit' },
  { value: 'own', label: 'take ownership' },
]

/** What somebody may do, in a word. */
export function rightWord(right: Right): string {
  return RIGHT_CHOICES.find(({ value }) => value === right)?.label ?? right
}
