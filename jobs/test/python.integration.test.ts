import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

test('the program for the cluster passes its own tests', { tags: ['pytest'] }, () => {
  const args = ['-B', '-m', 'pytest', '--quiet', '--tb=short', '-p', 'no:cacheprovider', '--strict-markers']
  const cwd = join(import.meta.dirname, 'python')
  const { status, stdout, stderr } = spawnSync('/usr/bin/python3', args, { cwd, encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
})
