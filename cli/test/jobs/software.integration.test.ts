import { execFileSync } from 'node:child_process'
import { globSync } from 'node:fs'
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
