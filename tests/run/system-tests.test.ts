import { expect, test } from 'vitest'
import { SUITES, selectSystemTests } from './system-tests.ts'

const TOUR = 'tests/demo/tour.system.test.ts'
const SHARING = 'tests/browser/accounts/sharing.system.test.ts'
const SETTINGS = 'tests/browser/accounts/settings.system.test.ts'
const select = (...args: string[]) => selectSystemTests(args, [TOUR, SHARING, SETTINGS])

test('without a name, every system test runs', () => {
  expect(select()).toEqual({ files: [TOUR, SHARING, SETTINGS], options: [], suites: SUITES })
})

test.each([
  ['tour', [TOUR]],
  ['browser', [SHARING, SETTINGS]],
  ['tests/browser/', [SHARING, SETTINGS]],
  ['accounts/sharing', [SHARING]],
  [SHARING, [SHARING]],
])('"%s" selects its files and no suite', (name, files) => {
  expect(select(name)).toEqual({ files, options: [], suites: [] })
})

test.each(['tuor', 'tou', ''])('the unknown name "%s" is an error, also next to a known one', (name) => {
  expect(select(name)).toEqual({ unknownName: name })
  expect(select('tour', name)).toEqual({ unknownName: name })
})

test('arguments after the name of a suite go to its runner', () => {
  expect(select('vm', 'a', 'd')).toMatchObject({
    files: [],
    suites: [{ command: ['tests/vm/main.ts', 'a', 'd'] }],
  })
})

test('options after the names of files go to vitest', () => {
  expect(select('tour', '-t', 'pairs')).toMatchObject({ files: [TOUR], options: ['-t', 'pairs'] })
})

test('a suite can be followed by other tests', () => {
  expect(select('postgres', 'tour')).toMatchObject({ files: [TOUR], suites: [{ name: 'postgres' }] })
})
