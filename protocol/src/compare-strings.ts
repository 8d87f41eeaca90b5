/** Compares strings by code unit, for `sort`. Unlike `localeCompare`, the result is the same on every machine. */
export function compareStrings(left: string, right: string): number {
  return left < right ? -1 : Number(left > right)
}
