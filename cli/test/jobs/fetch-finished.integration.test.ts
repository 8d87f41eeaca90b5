import { execFileSync } from 'node:child_process'
import { globSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { openConnection } from '@muster/jobs/cluster/connection.ts'
import type { Connection } from '@muster/jobs/cluster/connection-types.ts'
import { listUnfetched, updateUnfetched } from '@muster/jobs/laptop/unfetched.ts'
import { type Consents, fetchFinished } from '@muster/jobs/results/fetch-finished.ts'
import { describe, expect, type TestOptions, test } from 'vitest'
import { jobsDeps } from '../../src/jobs-deps.ts'
import { createCluster } from './cluster.ts'

const QUEUED = ['--detach', '--sbatch=--hold']
const TAGS: TestOptions = { tags: ['rsync', 'python3'], timeout: 60_000 }

function createProject() {
  const cluster = createCluster()
  const { root } = cluster
  const deps = { ...jobsDeps(cluster.deps), terminal: { ...cluster.deps.terminal, isInteractive: false } }
  return {
    ...cluster,
    list: () => readdirSync(join(root, 'local')).toSorted(),
    start: (job: number) => execFileSync('bash', [join(root, `cluster/queue/${job}`)]),
    /** Does what a run does first. */
    async fetch(consents: Consents = {}) {
      await using connection = await openConnection(deps, 'lab', { isForeign: true })
      const requests: string[] = []
      const call: Connection['call'] = (method, ...rest) => {
        requests.push(method)
        return connection.call(method, ...rest)
      }
      return { waiting: await fetchFinished(deps, { ...connection, call }, join(root, 'local'), consents), requests }
    },
  }
}

test("a build that has recorded the cluster's path fails the run, until she accepts another path", TAGS, async () => {
  const { muster } = createProject()
  // A job that uses srun does not get her path.
  const script = 'true || srun; mkdir -p build; pwd -P | tee build/log.txt >>build/CMakeCache.txt'
  const configure = (...options: readonly string[]) => muster(['run', ...options, '--', 'sh', '-c', script])
  const { code, stderr } = await configure()
  expect([code, stderr]).toEqual([3, expect.stringContaining('recorded paths of lab in build/CMakeCache.txt,')])
  expect((await configure('--no-same-path')).code).toBe(0)
})

describe('before a run', TAGS, () => {
  test('the jobs that have ended are fetched, oldest first, and keep their logs and their conflicts', async () => {
    const { read, run, muster, start, fetch } = createProject()
    for (const job of [1, 2, 3]) await run(`echo ${job} | tee a.csv; exit ${job === 2 ? 0 : 5}`, ...QUEUED)
    expect(await fetch()).toEqual({ waiting: [], requests: ['list_ended'] })
    start(2)
    start(1)
    expect((await fetch()).waiting).toEqual([])
    expect([read('local/a.csv'), read('local/a.job-2.csv')]).toEqual(['1\n', '2\n'])
    expect(await muster(['logs', '1'])).toMatchObject({ code: 5, stdout: '1\n' })
    expect(await muster(['logs', '2'])).toMatchObject({ code: 3, stdout: '2\n' })
    expect((await muster(['logs', '1', '--out', 'elsewhere'])).stderr).toContain('no files on the cluster')
  })

  test('what needs a yes waits without a request, until an option gives it', async () => {
    const { list, run, fetch } = createProject()
    await run('touch a.csv gen.py', '--detach')
    const waiting = [{ host: 'lab', job: '1', paths: ['gen.py'], options: ['--accept gen.py'] }]
    expect(await fetch()).toMatchObject({ waiting })
    expect(await fetch()).toMatchObject({ waiting, requests: [] })
    expect((await fetch({ accept: ['gen.py'] })).waiting).toEqual([])
    expect([list(), await fetch()]).toEqual([['a.csv', 'gen.py'], { waiting: [], requests: [] }])
  })

  test('results that are lost hold up one run', async () => {
    const { root, run, fetch, printed } = createProject()
    await run('touch a.csv', '--detach')
    for (const path of globSync(`${root}/cluster/muster-runs/2*`)) rmSync(path, { recursive: true })
    expect((await fetch()).waiting).toMatchObject([{ job: '1' }])
    expect(printed()).toContain('results of job 1 are lost')
    expect(await fetch()).toEqual({ waiting: [], requests: [] })
  })

  test('another target that does not respond is tried once, and its job counts as waiting', async () => {
    const { deps, write, run, fetch, printed } = createProject()
    await run('true', ...QUEUED)
    for (const { run: name } of await listUnfetched(deps)) await updateUnfetched(deps, name, { host: 'off' })
    write({ 'bin/ssh': '#!/bin/sh\ncase $* in *-G*) exit 0; esac; exit 255' }, 0o755)
    for (const _ of [1, 2]) expect((await fetch()).waiting).toMatchObject([{ host: 'off', job: '1' }])
    expect(printed().match(/Cannot reach off/g)).toHaveLength(1)
  })
})

describe('the exit code', TAGS, () => {
  test('is not 0 while results wait, and a later yes brings only those', async () => {
    const { root, list, muster } = createProject()
    const ended = await muster(['run', '--', 'touch', 'gen.py', 'a.csv'])
    expect(ended).toMatchObject({ code: 3, stderr: expect.stringMatching(/results-incomplete.*--accept gen\.py/s) })
    rmSync(join(root, 'local/a.csv'))
    expect([(await muster(['logs', '--accept', 'gen.py'])).code, list()]).toEqual([0, ['gen.py']])
    expect((await muster(['run', '--', 'sh', '-c', 'touch other.py; exit 7'])).code).toBe(7)
    expect([(await muster(['logs', '--discard'])).code, list()]).toEqual([7, ['gen.py']])
    expect(globSync(`${root}/cluster/muster-runs/*/files`)).toEqual([])
  })

  test('stays 0 after her no, but the next run learns what waits', async () => {
    const { muster, fetch } = createProject()
    expect((await muster(['run', '--', 'touch', 'gen.py'], 'local', ['n'])).code).toBe(0)
    expect((await fetch()).waiting).toMatchObject([{ paths: ['gen.py'] }])
  })

  test('is not 0 if the results are too large, and only --discard gives them up', async () => {
    const { root, list, muster, fetch } = createProject()
    const onCluster = () => globSync(`${root}/cluster/muster-runs/*/files/huge.dat`)
    expect((await muster(['run', '--', 'truncate', '-s', '3G', 'huge.dat'])).code).toBe(3)
    expect(await fetch()).toMatchObject({ waiting: [{ options: ['--yes'] }], requests: [] })
    expect([(await muster(['logs'], 'local', ['n'])).code, onCluster().length]).toEqual([0, 1])
    expect([(await muster(['logs', '--discard'])).code, onCluster(), list()]).toEqual([0, [], []])
  })
})
