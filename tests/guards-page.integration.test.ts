import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PROJECT_ROOT } from './program.ts'

test('every file, function and test in the list of guards exists', () => {
  const sections = readFileSync(join(PROJECT_ROOT, 'tests/guards.md'), 'utf8').split(/^## /m).slice(1)
  const rows = sections.flatMap((section) => {
    const [part] = section.split('\n')
    const matches = section.matchAll(/^\| `(\S+)`:?([^|]*)\|.*\| `(\S+)` \|$/gm)
    return Array.from(matches, ([, file, names = '', test = '']) => ({
      source: `${part}/src/${file}`,
      names: names.match(/\w+/g) ?? [],
      test: test.startsWith('/') ? test : `${part}/test/${test}`,
    }))
  })
  expect(rows.length).toBeGreaterThan(200)
  const files = rows.flatMap(({ source, test }) => [source, test])
  expect(files.filter((file) => !existsSync(join(PROJECT_ROOT, file)))).toEqual([])
  const missing = rows.flatMap(({ source, names }) => {
    const text = readFileSync(join(PROJECT_ROOT, source), 'utf8')
    return names.filter((name) => !new RegExp(`\\b${name}\\b`).test(text)).map((name) => `${source}: ${name}`)
  })
  expect(missing).toEqual([])
})
