import { type BasicNeed, REQUIREMENTS } from './catalog.ts'

/** A test that did not run because of its tags. */
export interface Skip {
  /** Its unmet needs. Empty if it was left out only for being slow. */
  readonly missing: readonly BasicNeed[]
  /** Whether it was left out for being slow. Such a test does not count as skipped. */
  readonly isSlow: boolean
}

/** Whether root on a Debian machine could have run the test. A strict run fails if it skips such a test. */
export function isAvoidable({ missing, isSlow }: Skip): boolean {
  return !isSlow && !missing.some((need) => REQUIREMENTS[need].isOptional)
}

/**
 * Summarizes why tests did not run, and how to run them.
 *
 * @param command - the command of this run, to which options can be appended
 */
export function formatSkips(skips: readonly Skip[], command: string, isRoot: boolean): readonly string[] {
  const needs = skips.flatMap(({ missing, isSlow }) => (isSlow ? [] : missing))
  const groups = [...Map.groupBy(needs, (need) => need)].sort(([, a], [, b]) => b.length - a.length)
  const isSolvedByCommand = (need: BasicNeed) =>
    REQUIREMENTS[need].debianPackage !== undefined || (!isRoot && !REQUIREMENTS[need].isOptional)
  const solvable = groups.filter(([need]) => isSolvedByCommand(need))
  const lines: string[] = []
  if (solvable.length > 0)
    lines.push(
      `Skipped for lack of: ${solvable.map(([need, tests]) => `${need} (${tests.length})`).join(', ')}`,
      '  To run them too (installs Debian packages, but enables no service):',
      `  ${isRoot ? '' : 'sudo env "PATH=$PATH" '}${command} --install`,
    )
  for (const [need, tests] of groups.filter((group) => !solvable.includes(group)))
    lines.push(`Skipped ${tests.length} for lack of ${REQUIREMENTS[need].description ?? need}`)
  const slow = skips.filter(({ isSlow }) => isSlow).length
  if (slow > 0) lines.push(`Slow tests left out: ${slow}. To run them too: ${command} --slow`)
  return lines
}
