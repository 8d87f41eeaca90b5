/** Orders texts by their code units, for `sort`: on every machine the same, unlike `localeCompare`. */
export function compareStrings(left: string, right: string): number {
  return left < right ? -1 : Number(left > right)
}
