import compare from 'semver/functions/compare.js'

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
  return compare(a, b)
}

/** Whether `target` is a later version than `running`, or another build of the same one. */
export function isUpgrade(running: string, target: string): boolean {
  return running !== target && compareVersions(target, running) >= 0
}
