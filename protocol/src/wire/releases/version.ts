import { compareStrings } from '../../compare-strings.ts'
/**
 * A release version: `MAJOR.MINOR.PATCH` with optional `-PRERELEASE` and `+BUILD`, at most 100 characters.
 *
 * @see https://semver.org, version 2.0.0
 */
export const VERSION_PATTERN =
  '^(?=.{1,100}$)(0|[1-9][0-9]{0,8})\\.(0|[1-9][0-9]{0,8})\\.(0|[1-9][0-9]{0,8})' +
  '(-(0|[1-9][0-9]*|[0-9]*[a-zA-Z-][0-9a-zA-Z-]*)(\\.(0|[1-9][0-9]*|[0-9]*[a-zA-Z-][0-9a-zA-Z-]*))*)?' +
  '(\\+[0-9a-zA-Z-]+(\\.[0-9a-zA-Z-]+)*)?$'

const VERSION = new RegExp(VERSION_PATTERN)

/** Whether a text is a valid version. */
export function isVersion(text: string): boolean {
  return VERSION.test(text)
}

/**
 * Compares two versions by semantic versioning: build metadata is ignored, and a prerelease sorts before its release.
 *
 * @param a - a version, see {@link isVersion}
 * @returns negative if `a` is older, positive if `b` is older, 0 if they are equal
 */
export function compareVersions(a: string, b: string): number {
  const [left, right] = [partsOf(a), partsOf(b)]
  for (const [index, number] of left.numbers.entries()) {
    const difference = number - (right.numbers[index] ?? 0)
    if (difference !== 0) return difference
  }
  if (left.prerelease === undefined || right.prerelease === undefined) {
    return Number(left.prerelease === undefined) - Number(right.prerelease === undefined)
  }
  return comparePrereleases(left.prerelease, right.prerelease)
}

/** Whether `target` is a later version than `running`, or another build of the same one. */
export function isUpgrade(running: string, target: string): boolean {
  return running !== target && compareVersions(target, running) >= 0
}

function partsOf(version: string) {
  const [comparable = ''] = version.split('+')
  const dash = comparable.indexOf('-')
  const core = dash < 0 ? comparable : comparable.slice(0, dash)
  return {
    numbers: core.split('.').map(Number),
    prerelease: dash < 0 ? undefined : comparable.slice(dash + 1).split('.'),
  }
}

function comparePrereleases(a: readonly string[], b: readonly string[]): number {
  for (const [index, identifier] of a.entries()) {
    const other = b[index]
    if (other === undefined) return 1
    const difference = compareIdentifiers(identifier, other)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}

/** Numeric identifiers compare by value and sort before alphanumeric ones, which compare by character code. */
function compareIdentifiers(a: string, b: string): number {
  const [isNumber, isOtherNumber] = [/^[0-9]+$/.test(a), /^[0-9]+$/.test(b)]
  if (isNumber !== isOtherNumber) return isNumber ? -1 : 1
  // Without leading zeros the longer number is the larger one, however many digits there are.
  if (isNumber && a.length !== b.length) return a.length - b.length
  return compareStrings(a, b)
}
