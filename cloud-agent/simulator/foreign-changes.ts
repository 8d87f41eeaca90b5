// Every test file loads this module, so it imports nothing.
const changes: string[] = []

/** Notes that the code under test has touched a resource of another owner. The current test then fails at its end. */
export function reportForeignChange(description: string): void {
  changes.push(description)
}

/** Returns the changes that were reported since the last call. */
export function takeForeignChanges(): readonly string[] {
  return changes.splice(0)
}
