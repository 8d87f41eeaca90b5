/** Formats a count with its noun: `1 change`, `2 changes`. */
export function formatCount(number: number, noun: string): string {
  return `${number} ${noun}${number === 1 ? '' : 's'}`
}
