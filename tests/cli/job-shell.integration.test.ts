import { execFileSync, spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { protectValues } from '@muster/jobs/submit/sweep.ts'
import { expect, test } from 'vitest'

test('the shell wrappers for the cluster pass ShellCheck', { tags: ['shellcheck', 'slow'] }, () => {
  const cwd = join(import.meta.dirname, '../../jobs/python/shell')
  const { status, stdout } = spawnSync('shellcheck', globSync('*.sh', { cwd }), { cwd, encoding: 'utf8' })
  expect(status, stdout).toBe(0)
})

test.each(['{}', '"{}"', "'{}'", '"$(printf %s {})"', `"$(: '"(' \\"; (printf %s "{}"))"`])(
  'a value reaches %s in the script of sh -c intact',
  { tags: ['slow'] },
  (reference) => {
    const value = `it's  "$(false)" *\n;`
    const [, ...args] = protectValues(['sh', '-ec', `printf %s ${reference}`], {
      tasks: [{ index: 1, name: '', value }],
    })
    expect(execFileSync('sh', args, { env: { MUSTER_VALUE: value }, encoding: 'utf8' })).toBe(value)
  },
)
