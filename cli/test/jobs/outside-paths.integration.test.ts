import { existsSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createCluster } from './cluster.ts'

describe('what lies outside the working folder', { tags: ['rsync', 'python3'] }, () => {
  test('comes along if it is in the project, and the job starts in the subfolder', async () => {
    const { root, write, read, muster } = createCluster()
    write({
      'local/.musterignore': '',
      'local/data/in.csv': '1,2',
      'local/scripts/a': '',
      'requirements.txt': 'in the home',
    })
    await muster(['run', '--', 'cp', '../data/in.csv', join(root, 'local/out.csv')], 'local/scripts')
    expect(read('local/out.csv')).toBe('1,2')
  })

  test('needs consent once for the resolved path, which neither --yes nor the name of a link gives', async () => {
    const { root, write, run } = createCluster()
    write({ 'disk/in.csv': 'data', 'private/in.csv': 'diary' })
    symlinkSync('../disk', join(root, 'local/data'))
    for (const options of [['--yes'], ['--data', 'data']])
      await expect(run('true', ...options)).rejects.toThrow(/--allow '?\/.*\/disk/)
    await expect(run('true', '--allow', 'data')).rejects.toThrow('is a link')
    expect(existsSync(join(root, 'cluster/count'))).toBe(false)
    await run('true', '--allow', '../disk')
    expect((await run('cat data/*')).stdout).toBe('data')
    rmSync(join(root, 'local/data'))
    symlinkSync('../private', join(root, 'local/data'))
    await expect(run('true')).rejects.toThrow('private (outside the project: data links to it)')
    write({ 'local/.musterignore': 'data/' })
    await run('test ! -L data')
  })

  test('is found in arguments and scripts, and only the named files of a folder are sent', async () => {
    const { root, write, muster } = createCluster()
    write({
      'in/raw/a.csv': 'a',
      'in/b.csv': 'b',
      'in/c.csv': 'c',
      'local/job.sh': 'cat ../in/raw/*.csv "$1"; ls "$(dirname "$1")"',
    })
    const command = ['--', 'sh', 'job.sh', join(root, 'in/b.csv')]
    expect((await muster(['run', ...command])).stderr).toMatch(
      /b.csv \(.*the command names it\).*raw \(.*job.sh names it\)/,
    )
    expect((await muster(['run', '--allow', '../in', ...command])).stdout).toBe('abb.csv\nraw\n')
  })

  test.each([
    ['..', 'whole home'],
    ['../.ssh/id_rsa', '--copy-secret ../.ssh/id_rsa'],
  ])('is never %s', async (target, message) => {
    const { root, write, run } = createCluster()
    write({ '.ssh/id_rsa': 'key' })
    symlinkSync(target, join(root, 'local/data'))
    await expect(run('true', '--allow', '../.ssh')).rejects.toThrow(message)
  })

  test('a job whose command names an ignored input does not start', async () => {
    const { write, muster } = createCluster()
    write({ 'local/.musterignore': '*.csv', 'local/in.csv': '' })
    expect((await muster(['run', '--', 'cat', 'in.csv'])).stderr).toContain('names in.csv, which is not copied')
  })
})
