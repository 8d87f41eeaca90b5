import { execFileSync } from 'node:child_process'
import { existsSync, globSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createCluster } from './cluster.ts'

/** `lab` and `localhost` are plain machines on which every download fails. */
function setUp(variables: NodeJS.ProcessEnv = {}) {
  const cluster = createCluster(variables)
  const { root, write, deps } = cluster
  deps.environment.childEnv['MUSTER_LOCK_NAMESPACE'] = basename(root)
  for (const home of ['bin', 'cluster'])
    write({ [`${home}/.config/muster/batch`]: 'none', [`${home}/.config/muster/mirrors`]: `conda=file://${root}/none` })
  return {
    ...cluster,
    start: (...args: readonly string[]) => cluster.muster(['run', '--allow-direct', ...args]),
    /** Creates a real virtual environment with the package `fit`. @returns its site-packages, relative to the root */
    createVenv(path: string, text: string) {
      execFileSync('/usr/bin/python3', ['-m', 'venv', '--without-pip', join(root, path)])
      const [site = ''] = globSync(`${path}/lib/*/site-packages`, { cwd: root })
      write({ [`${site}/fit.py`]: text, [`${site}/fit-1.dist-info/METADATA`]: 'Name: fit\nVersion: 1' })
      return site
    },
  }
}

describe('software that is there already', { tags: ['rsync', 'python3', 'slow'] }, () => {
  test("on localhost is used as it is, and an editable package is the job's copy", async () => {
    const { root, write, read, start, createVenv } = setUp({ MUSTER_CLUSTER: 'localhost' })
    const site = createVenv('local/.venv', 'print("fit")')
    const activation = read('local/.venv/bin/activate')
    write({
      [`${site}/study.pth`]: `${root}/local/src\n`,
      'local/src/study.py': 'import fit; print(__file__)',
      'local/requirements.txt': 'lacking',
    })
    write({ 'local/.venv/bin/study': `#!${root}/local/.venv/bin/python\nimport study` }, 0o755)
    const script =
      'study; .venv/bin/python -I -m study; uv run --frozen -m study; . .venv/bin/activate; python -m study'
    const first = await start('--no-same-path', '--', 'sh', '-ec', script)
    expect(first.stdout, first.stderr).toMatch(/^(fit\n.*\/muster-runs\/.*\/study\.py\n){4}$/)
    expect([read('local/.venv/bin/activate'), existsSync(join(root, 'local/src/__pycache__'))]).toEqual([
      activation,
      false,
    ])

    rmSync(join(root, site, 'study.pth'))
    const second = await start('--', '.venv/bin/python', '-c', 'import sys; print(sys.prefix)')
    expect(second.stdout, second.stderr).toBe(`${root}/local/.venv\n`)
  })

  test('on localhost stays visible to a job at her path', { tags: ['namespaces'] }, async () => {
    const { root, start, createVenv } = setUp({ MUSTER_CLUSTER: 'localhost' })
    createVenv('local/.venv', 'import os; print(os.getcwd())')
    const { stdout, stderr } = await start('--same-path', '--', '.venv/bin/python', '-m', 'fit')
    expect(stdout, stderr).toBe(`${root}/local\n`)
  })

  test('on a machine without internet is named by the first error, and remembered until she undoes that', async () => {
    const { root, write, start, createVenv } = setUp()
    createVenv('cluster/first', 'print("first")')
    write({
      'local/requirements.txt': 'fit',
      'cluster/.bashrc': 'case $- in *i*) ;; *) return 0;; esac\n. ~/first/bin/activate',
    })
    const command = ['--', 'python', '-m', 'fit']
    const failed = await start(...command)
    expect([failed.code, failed.stderr]).toEqual([125, expect.stringMatching(/add: --software none\n.*has all/)])
    expect(failed.stderr).not.toContain('--install-on')
    expect((await start('--software', 'none', ...command)).stdout).toBe('first\n')
    expect(await start(...command)).toMatchObject({ stdout: 'first\n', stderr: expect.stringContaining('auto') })

    write({ 'cluster/.bashrc': '' })
    const choice = `lab:${root}/cluster/first`
    expect((await start('--software', 'auto', ...command)).stderr).toContain(`add: --software ${choice}\n`)
    expect((await start('--software', choice, ...command)).stdout).toBe('first\n')
    expect((await start('--', 'uv', 'run', 'python', '-m', 'fit')).stdout).toBe('first\n')
  })

  test('includes a program that only ~/.bashrc puts on the PATH', async () => {
    const { write, start } = setUp()
    write({ 'cluster/cuda/nvcc': '#!/bin/sh\necho compiled' }, 0o755)
    write({ 'cluster/.bashrc': '[ -z "$PS1" ] && return 0\nPATH=~/cuda:$PATH' })
    expect((await start('--', 'nvcc')).stdout).toBe('compiled\n')
  })
})
