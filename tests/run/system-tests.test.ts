import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { listFiles } from '../architecture/source.ts'
import { ALONE, covers, LONGEST, RELEASE_TIER, RUN_FILES, SUITES, selectSystemTests } from './system-tests.ts'

const PROJECT_ROOT = join(import.meta.dirname, '../..')
const TOUR = 'tests/demo/tour.system.test.ts'
const SHARING = 'tests/browser/accounts/sharing.system.test.ts'
const SETTINGS = 'tests/browser/accounts/settings.system.test.ts'
const select = (...args: string[]) => selectSystemTests(args, [TOUR, SHARING, SETTINGS])

test('without a name, one tier runs, and a name selects from both', () => {
  const bake = 'tests/appliance/bake.system.test.ts'
  const files = [TOUR, bake]
  expect(selectSystemTests([], files)).toMatchObject({
    files: [TOUR],
    suites: [],
  })
  expect(selectSystemTests([], files, 'release')).toMatchObject({
    files: [bake],
    suites: { length: SUITES.length },
  })
  expect(selectSystemTests(['tour', 'bake'], files)).toMatchObject({ files })
})

test('the lists name only tests that exist, and every file with a variant runs again in the release tier', () => {
  const files = listFiles(PROJECT_ROOT, 'tests/**/*.system.test.ts')
  const names = [...files, ...SUITES.map(({ name }) => name)]
  const isStale = (entry: string) => !names.some((name) => covers(entry, name))
  expect([...RELEASE_TIER, ...ALONE, ...LONGEST].filter(isStale)).toEqual([])
  const withVariant = files.filter((file) => readFileSync(join(PROJECT_ROOT, file), 'utf8').includes('run/variant.ts'))
  const repeated = SUITES.flatMap(({ variant, command }) => (variant ? command.slice(RUN_FILES.length) : []))
  expect(new Set(repeated)).toEqual(new Set(withVariant))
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

test.each([
  ['openstack-boot', 'acceptance'],
  ['openstack', 'doctor'],
])('"%s %s" selects a part of that suite, and not the file of the same name', (suite, part) => {
  const selection = selectSystemTests([suite, part], [`tests/up/${part}.system.test.ts`])
  expect(selection).toMatchObject({ files: [], options: [part], suites: [{ name: suite }] })
})
