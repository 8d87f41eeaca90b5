import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createCluster } from '@muster/cli/test/jobs/cluster.ts'
import { identify } from '@muster/jobs/laptop/project-state.ts'
import { describe, expect, test } from 'vitest'
import { RELEASES } from './releases.ts'
import { restoreSnapshot, snapshotPath } from './snapshot.ts'

function restoreJobs(version: string) {
  const cluster = createCluster()
  const { root } = cluster
  mkdirSync(join(root, 'local'), { recursive: true })
  restoreSnapshot(snapshotPath(version, 'jobs'), root, { root, project: identify(join(root, 'local')) ?? '' })
  const find = (pattern: string) => globSync(join(root, pattern)).toSorted()
  return { ...cluster, find }
}

describe.each(RELEASES)('the jobs that Muster $version has left', { tags: ['rsync', 'python3'] }, ({ version }) => {
  test('are listed, and deliver their results without replacing her edit', async () => {
    const { muster, read, write } = restoreJobs(version)
    expect(JSON.parse((await muster(['jobs', '--json'])).stdout).jobs).toMatchObject([
      { job: '2', state: 'FAILED', hasResults: true },
      { job: '1', state: 'COMPLETED', hasResults: true },
    ])
    write({ 'local/notes.txt': 'edited\n' })
    expect(await muster(['logs', '1'])).toMatchObject({ code: 3, stdout: 'data\n' })
    const names = ['result.txt', 'table.csv', 'notes.txt', 'notes.job-1.txt']
    expect(names.map((name) => read(`local/${name}`))).toEqual(['data\n', 'data\n', 'edited\n', 'job\n'])
    expect(JSON.parse((await muster(['jobs', '--json'])).stdout).jobs[1].hasResults).toBe(false)
  })

  test('can be repeated, with their options and only their failed tasks', async () => {
    const { muster, read, write } = restoreJobs(version)
    expect((await muster(['run', '--retry', '1'])).code).toBe(0)
    expect(read('local/greeting.txt')).toBe('1\n')
    write({ 'local/fixed': '' })
    await muster(['logs', '2'])
    expect(await muster(['run', '--retry', '2'])).toMatchObject({ code: 0, stderr: expect.stringContaining('1 task') })
    expect([read('local/task-a.txt'), read('local/task-b.txt')]).toEqual(['a\n', 'b\n'])
  })
})

describe('a job with a damaged file', { tags: ['rsync', 'python3'] }, () => {
  const version = RELEASES.at(-1)?.version ?? ''

  test('on the laptop is an error that names it, and loses no result', async () => {
    const { muster, find, read } = restoreJobs(version)
    const [record = ''] = find('.local/state/muster/jobs/2*[0-9a-f].json')
    const whole = readFileSync(record)
    writeFileSync(record, whole.subarray(0, 20))
    expect(await muster(['logs', '1'])).toMatchObject({ code: 78, stderr: expect.stringContaining('is damaged') })
    writeFileSync(record, whole)
    await muster(['logs', '1'])
    expect(read('local/result.txt')).toBe('data\n')
  })

  test.each([
    ['info', '', 'info is damaged. Save the results'],
    ['job', '', 'job is damaged'],
    ['info', '{"folder":7}', 'is damaged'],
    ['info', '{"version":2}', 'Upgrade Muster'],
  ])('on the cluster is named, and hides no other job: %s %j', async (name, text, problem) => {
    const { muster, find, run } = restoreJobs(version)
    writeFileSync(find(`cluster/muster-runs/2*/${name}`)[0] ?? '', text)
    const listed = await muster(['jobs', '--json'])
    expect(listed.stderr).toContain(problem)
    expect(JSON.parse(listed.stdout).jobs).toMatchObject([{ job: '2' }])
    const { code, stderr } = await muster(['logs', '1'])
    expect(code).not.toBe(0)
    expect(stderr).toContain(problem)
    await run('true', '--without', 'job-1')
  })
})
