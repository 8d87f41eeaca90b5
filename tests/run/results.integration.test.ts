import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { hasProgram, hasRoot } from '../needs/probes.ts'
import { postgresProgramFolders } from '../postgres/program-folders.ts'
import { startProgram } from '../program.ts'
import { readResults } from './results.ts'

function createFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'muster-results-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

test('tests are counted by outcome, and a file that cannot be loaded or set up is a failure', async () => {
  const folder = createFolder()
  const files = {
    mixed: "test('a', () => {}); test('b', () => { throw 1 }); test.skip('c', () => {})",
    broken: "throw new Error('no')",
    setup: "describe('a', () => { beforeAll(() => { throw 1 }); test('b', () => {}) })",
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, `${name}.test.js`), text)
  const env = { MUSTER_TEST_RESULTS: join(folder, 'results') }
  const options = ['--root', folder, '--globals', `--reporter=${join(import.meta.dirname, 'reporter.ts')}`]
  const run = startProgram(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...options], { env })
  const { stdout } = await run.ended
  expect(stdout).toContain('FAILED mixed.test.js > b\n')
  expect(stdout).toContain('FAILED broken.test.js\n  Error: no\n')
  expect(stdout).toContain('FAILED setup.test.js > a\n')
  expect(Object.fromEntries(readResults(env.MUSTER_TEST_RESULTS).map((one) => [one.name, one]))).toMatchObject({
    'mixed.test.js': { passed: 1, failed: ['b'], skipped: 1 },
    'broken.test.js': { failed: ['no'] },
    'setup.test.js': { failed: ['its setup or teardown'] },
  })
})

test('an unmet need skips a test and its setup, and is recorded as the reason', async () => {
  const folder = createFolder()
  const config = `import { defineTags } from '${import.meta.resolve('../needs/tags.ts')}'
    export default { test: { globals: true, tags: defineTags() } }`
  const tests = `test('met', { tags: ['bash'] }, () => {})
    test('slow', { tags: ['slow'] }, () => {})
    describe('unmet', { tags: ['root', 'ordinary-user', 'bash'] }, () => {
      beforeAll(() => { throw 1 })
      test('a', () => {})
    })`
  writeFileSync(join(folder, 'vitest.config.mjs'), config)
  writeFileSync(join(folder, 'needs.test.js'), tests)
  const env = { MUSTER_TEST_RESULTS: join(folder, 'results') }
  const reporter = `--reporter=${join(import.meta.dirname, 'reporter.ts')}`
  const options = ['--root', folder, '--configLoader=native', '--tagsFilter=!slow', reporter]
  await startProgram(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...options], { env }).ended
  const missing = expect.arrayContaining([hasRoot() ? 'ordinary-user' : 'root'])
  expect(readResults(env.MUSTER_TEST_RESULTS)).toMatchObject([
    { passed: 1, failed: [], skipped: 1, skips: [{ isSlow: true }, { isSlow: false, missing }] },
  ])
})

test('a program is found only if it is executable', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-programs-'))
  try {
    writeFileSync(join(folder, 'tool'), '', { mode: 0o755 })
    writeFileSync(join(folder, 'data'), '', { mode: 0o644 })
    expect(hasProgram('tool', `/nowhere:${folder}`)).toBe(true)
    expect(hasProgram('data', folder)).toBe(false)
    expect(hasProgram('tool', '/nowhere')).toBe(false)
  } finally {
    rmSync(folder, { recursive: true })
  }
})

test("PostgreSQL programs are searched for in Debian's versioned folders, newest first", () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-programs-'))
  try {
    for (const version of ['9.6', '15', '17']) mkdirSync(join(folder, version))
    const found = postgresProgramFolders(folder)
    expect(found).toEqual(['17', '15', '9.6'].map((version) => join(folder, version, 'bin')))
    expect(postgresProgramFolders(join(folder, 'none'))).toEqual([])
  } finally {
    rmSync(folder, { recursive: true })
  }
})
