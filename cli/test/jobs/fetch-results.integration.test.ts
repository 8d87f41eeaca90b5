import { existsSync, globSync, lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { EVENTS } from '@muster/jobs/cluster/requests.ts'
import { completeDownload } from '@muster/jobs/results/download.ts'
import { Value } from 'typebox/value'
import { describe, expect, test } from 'vitest'
import { createLaptop } from '../laptop.ts'
import { createCluster } from './cluster.ts'

/** Makes the results too large to travel without rsync. */
const LARGE = 'truncate -s 2M large.dat'

describe('results', { tags: ['rsync', 'python3'] }, () => {
  test.each([
    ['T.csv', 't.csv', 'cannot tell these names apart'],
    ['\u00e9.csv', 'e\u0301.csv', 'cannot tell these names apart'],
    ['Out/a.csv', 'out/a.csv', 'cannot tell these names apart'],
    ['Out', 'out/a.csv', 'cannot tell these names apart'],
    ['a.csv', 'b.csv', '1 file did not arrive: b.csv'],
  ])('the cluster keeps %s and %s until both have arrived', async (one, other, message) => {
    const { root, read, write, run, muster } = createCluster()
    // Like rsync on a disk that takes two names for one, it loses a result and succeeds.
    write({ 'bin/rsync': `#!/bin/sh -e\n/usr/bin/rsync "$@"; rm ${other}` }, 0o755)
    const script = `${LARGE}; for name in ${one} ${other}; do mkdir -p $(dirname $name); printf $name >$name; done`
    await expect(run(script)).rejects.toThrow(message)
    expect(existsSync(join(root, 'local/large.dat'))).toBe(true)
    rmSync(join(root, 'bin/rsync'))
    expect(await muster(['logs'])).toMatchObject({ code: 0 })
    expect([read(`local/${one}`), read(`local/${other}`)]).toEqual([one, other])
    expect(globSync('cluster/muster-runs/*/files', { cwd: root })).toEqual([])
  })

  test.each([':', LARGE])('names that are not UTF-8 arrive escaped, after %s', { tags: ['linux'] }, async (start) => {
    const { root, read, run } = createCluster()
    const { stderr } = await run(String.raw`${start}; name=$(printf 'caf\351'); mkdir $name long; ln -s $name latest
      printf 1 >$name.csv; printf 2 >caf%E9.csv; printf 3 >$name/é.csv; printf 4 >long/$(printf '\351%.0s' $(seq 200)).csv`)
    expect(stderr).toContain('not valid UTF-8 are changed, here and for the next job, to caf%E9, caf%E9_.csv')
    const paths = ['caf%E9_.csv', 'caf%E9.csv', 'latest/é.csv', ...globSync('long/*.csv', { cwd: join(root, 'local') })]
    expect(paths.map((path) => read(`local/${path}`)).join('')).toBe('1234')
    expect((await run(`cat ${paths.join(' ')}`)).stdout).toBe('1234')
  })

  test.each([':', LARGE])("a sweep's names are escaped too, after %s", { tags: ['linux'] }, async (start) => {
    const { read, muster } = createCluster()
    const script = String.raw`${start}; name=$(printf 'caf\351'); printf {} | tee $name-{}.csv >$name.csv`
    expect(await muster(['run', '--values', 'a,b', '--', 'sh', '-c', script])).toMatchObject({ code: 0 })
    const paths = ['caf%E9-a.csv', 'caf%E9-b.csv', 'job-1/a/caf%E9.csv', 'job-1/b/caf%E9.csv']
    expect(paths.map((path) => read(`local/${path}`)).join('')).toBe('abab')
  })

  test('a repository below an escaped name is kept on the cluster', { tags: ['linux'] }, async () => {
    const { root, run } = createCluster()
    const { stderr } = await run(String.raw`name=$(printf 'caf\351'); mkdir -p $name/.git; printf 1 >$name/.git/HEAD`)
    expect(stderr).toContain('next jobs: caf%E9/.git')
    expect((await run('cat caf%E9/.git/HEAD')).stdout).toBe('1')
    expect(existsSync(join(root, 'local/caf%E9/.git'))).toBe(false)
  })

  test('links within the run arrive as links and stay current, and links to input arrive as its data', async () => {
    const { root, read, write, run } = createCluster()
    write({ 'local/in.csv': '2\n' })
    const { stderr } = await run(`mkdir -p work results; echo 1 >work/a.csv; ln -s "$PWD/work/a.csv" results
      ln -s ../in.csv results/b.csv; ln -s work latest; ln -s /etc/passwd stolen.txt`)
    expect(['results/a.csv', 'results/b.csv'].map((path) => read(`local/${path}`))).toEqual(['1\n', '2\n'])
    expect(lstatSync(join(root, 'local/results/b.csv')).isFile()).toBe(true)
    expect(readlinkSync(join(root, 'local/latest'))).toBe('work')
    expect(stderr).toContain('are not fetched: stolen.txt')
    await run('test -L results/a.csv; echo 3 >work/a.csv')
    expect(read('local/results/a.csv')).toBe('3\n')
  })

  test.each([
    [':', []],
    [LARGE, []],
    [':', ['--array', '1']],
  ])('hard links among them stay one file, after %s with %j', async (start, options) => {
    const { root, read, run } = createCluster()
    await run(`${start}; echo 1 >a.csv; ln a.csv b.csv; cp a.csv c.csv; ln -s b.csv d.csv`, ...options)
    const [a, b, c] = ['a', 'b', 'c'].map((name) => lstatSync(join(root, `local/${name}.csv`)).ino)
    expect([a === b, a === c, read('local/b.csv')]).toEqual([true, false, '1\n'])
    expect(readlinkSync(join(root, 'local/d.csv'))).toBe('b.csv')
  })

  test('a replaced file can be had back, and a repository that the job has made is kept', async () => {
    const { root, read, write, run } = createCluster()
    write({ 'local/raw.csv': 'precious' })
    const { stderr } = await run(
      ': >raw.csv; mkdir -p out/.git; echo annexed >out/.git/key; ln -s .git/key out/a.csv',
      '--json',
    )
    expect(readFileSync(`${/"backup":"([^"]+)/.exec(stderr)?.[1]}/raw.csv`, 'utf8')).toBe('precious')
    expect(readdirSync(join(root, 'local/out'))).toEqual(['a.csv'])
    expect(read('local/out/a.csv')).toBe('annexed\n')
    expect((await run('cat out/.git/key')).stdout).toBe('annexed\n')
  })
})

test.each(['../a', '/a', 'a/../../b', 'a\n/../../b', 'a/..', '', 'a//b', './a'])(
  'a cluster cannot name %j as a result',
  (path) => {
    expect(Value.Check(EVENTS.collect, { entries: [{ path, kind: 'file' }] })).toBe(false)
  },
)

test('a cluster can neither link out of a download, nor read a file through an alias', () => {
  const { root, write } = createLaptop()
  write({ secret: 'hush' })
  mkdirSync(join(root, 'job'))
  const links = { up: '..', root: '/etc', 'a/top': '..', around: 'a/top/..', 'a/top/deep': '../..' }
  const entries = Object.entries(links).map(([path, target]) => ({ path, target, kind: 'link' as const }))
  const missing = completeDownload(
    join(root, 'job'),
    [...entries, { path: 'x.csv', kind: 'alias', target: '../secret' }],
    true,
  )
  expect(missing).toContain('a/top/deep, around, root, up, x.csv')
  expect(readdirSync(join(root, 'job'))).toEqual(['a'])
})
