/** Prints the result of each check and counts the failures. */
export interface Checker {
  (claim: string, passed: boolean): void
  failures(): number
}

/** Creates a checker that prints to `write`. */
export function createChecker(write: (line: string) => void): Checker {
  let failures = 0
  const check = (claim: string, passed: boolean) => {
    if (!passed) failures++
    write(`  ${passed ? 'ok    ' : 'FAILED'} ${claim}`)
  }
  return Object.assign(check, { failures: () => failures })
}
