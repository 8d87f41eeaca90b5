import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'

/** Options for the permission selector. */
export const RIGHT_CHOICES: readonly { readonly value: Right; readonly label: string }[] = [
  { value: 'read', label: 'view' },
  { value: 'use', label: 'use' },
  { value: 'edit', label: 'edit' },
]

/** Returns the label for a permission. */
export function formatRight(right: Right): string {
  return RIGHT_CHOICES.find(({ value }) => value === right)?.label ?? right
}
