import * as fc from 'fast-check'
import semver from 'semver'
import { expect, test } from 'vitest'
import { compareVersions, isUpgrade, isVersion } from '../../src/wire/releases/version.ts'

const number = fc.nat({ max: 30 }).map(String)
const identifier = fc.oneof(
  number,
  fc.stringMatching(/^[0-9a-zA-Z-]{1,4}$/),
  fc.constantFrom('alpha', 'rc', 'Rc', '-', '0a'),
)
const text = fc.array(identifier, { minLength: 1, maxLength: 3 })
const version = fc
  .tuple(fc.tuple(number, number, number), fc.option(text), fc.option(text))
  .map(([core, prerelease, build]) =>
    [core.join('.'), prerelease && `-${prerelease.join('.')}`, build && `+${build.join('.')}`].join(''),
  )

test('a prerelease is older than its release, and another build of a version is an upgrade', () => {
  const sorted = ['0.9.0', '0.10.0-rc.2', '0.10.0-rc.10', '0.10.0']
  expect(sorted.toReversed().sort(compareVersions)).toEqual(sorted)
  expect(['0.4.0', '0.5.0+a', '0.5.0+b'].map((target) => isUpgrade('0.5.0+a', target))).toEqual([false, false, true])
})

test('every valid version can be compared', async () => {
  await fc.assert(
    fc.property(version.filter(isVersion), (one) => compareVersions(one, one) === 0),
    { seed: 5, numRuns: 2000 },
  )
})

test('the same strings are valid versions as in the reference library, unless they are very long', async () => {
  await fc.assert(
    fc.property(fc.oneof(version, fc.stringMatching(/^[0-9a.+-]{1,12}$/)), (text) => {
      expect(isVersion(text)).toBe(semver.parse(text)?.raw === text)
    }),
    { seed: 5, numRuns: 2000 },
  )
})

test.each(['', 'v1.2.3', '1.2', '01.2.3', '1.2.3-', '1.2.3\n', ' 1.2.3', '1.2.3/../..', `1.2.3-${'a'.repeat(100)}`])(
  '%j is not a version',
  (text) => expect(isVersion(text)).toBe(false),
)
