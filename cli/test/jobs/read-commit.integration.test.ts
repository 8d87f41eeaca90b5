import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readCommit } from '../../src/jobs/submit/run-record.ts'
import { createLaptop } from './laptop.ts'

test.each(['local', 'local/example'])('git runs no filter of a repository in %s', { tags: ['git'] }, async (name) => {
  const { root, deps, write } = createLaptop({ PATH: process.env['PATH'] })
  const workingFolder = join(root, name)
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: join(root, 'local'), env: deps.environment.childEnv, encoding: 'utf8' }).trim()
  write({ 'local/data': 'text', 'local/.gitattributes': 'data filter=planted' })
  git('init', '--quiet')
  git('add', '.')
  git('-c', 'user.name=Ada', '-c', 'user.email=ada@example.org', 'commit', '--message=First')
  git('config', 'core.worktree', join(root, 'local'))
  git('config', 'filter.planted.clean', `touch '${root}/ran'; cat`)
  // Unlike .git, such a copy survives "git clone".
  cpSync(join(root, 'local/.git'), join(root, 'local/example'), { recursive: true })
  utimesSync(join(root, 'local/data'), 1, 1)

  const commit = await readCommit({ ...deps, environment: { ...deps.environment, workingFolder } })
  expect(existsSync(join(root, 'ran'))).toBe(false)
  expect(commit).toBe(git('rev-parse', 'HEAD'))
})

test('programs are never searched in the working folder', () => {
  const { deps } = createLaptop({ PATH: '.:/usr/bin:node_modules/.bin::/bin:' })
  expect(deps.environment.childEnv['PATH']).toBe('/usr/bin:/bin')
})
