import { execFileSync, spawnSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { protectValues } from '@muster/jobs/submit/sweep.ts'
import { expect, test } from 'vitest'

test('the shell wrappers for the cluster pass ShellCheck', { tags: ['shellcheck', 'slow'] }, () => {
  const cwd = join(import.meta.dirname, '../../jobs/python/shell')
  const { status, stdout } = spawnSync('shellcheck', globSync('*.sh', { cwd }), { cwd, encoding: 'utf8' })
  expect(status, stdout).toBe(0)
})

test('the program for the cluster passes Ruff and mypy', { tags: ['python3-venv', 'slow'] }, () => {
  using tools = mkdtempDisposableSync(join(tmpdir(), 'muster-lint-'))
  const script = `/usr/bin/python3 -m venv "$0"; PATH=$0/bin:$PATH; pip install --quiet --no-cache-dir --no-compile ruff==0.17.8 mypy==2.5.0
    ruff format --no-cache --check; ruff check --no-cache; mypy --strict --cache-dir="$0/cache" .`
  const cwd = join(import.meta.dirname, '../../jobs/python')
  const { status, stdout, stderr } = spawnSync('sh', ['-ec', script, tools.path], { cwd, encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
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
