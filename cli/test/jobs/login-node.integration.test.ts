import {
  chmodSync,
  chownSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { openConnection } from '@muster/jobs/cluster/connection.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { describe, expect, test } from 'vitest'
import { createCluster } from './cluster.ts'

function age(files: readonly string[], days: number): void {
  const time = new Date(Date.now() - days * DAY_MS)
  for (const file of files) utimesSync(file, time, time)
}

describe('a login node', { tags: ['rsync', 'python3'] }, () => {
  test('whose shell prints text transfers large files in both directions', async () => {
    const { write, read, run } = createCluster()
    write({ 'cluster/.bashrc': 'echo Welcome; printf quota:', 'local/in.dat': 'x'.repeat(2e6) })
    await run('cp in.dat out.dat; head -c 20000000 /dev/urandom >noise.dat')
    expect(read('local/out.dat')).toHaveLength(2e6)
  })

  test('whose shell exits early is explained', async () => {
    const { write, run } = createCluster()
    write({ 'cluster/.bashrc': 'exit 0' })
    await expect(run('true')).rejects.toThrow('~/.bashrc')
  })

  test('needs nothing in the home with --runs-folder', async () => {
    const { root, write, run, muster } = createCluster()
    write({ 'cluster/muster-runs': 'Nothing can be created below a file.' })
    await run('true', '--runs-folder', join(root, 'scratch'))
    expect((await run('echo $HF_HOME')).stdout).toContain(join(root, 'scratch'))
    expect(JSON.parse((await muster(['jobs', '--json'])).stdout).jobs).toHaveLength(2)
  })

  test('may wrap sbatch in a script without #!, and name its scratch folder only in the profile', async () => {
    const { root, write, read, run } = createCluster()
    const sbatch = read('cluster/bin/sbatch').replace(/^#!.*/, '')
    write({ 'cluster/bin/sbatch': sbatch, 'cluster/.profile': 'export SCRATCH=~/large' })
    expect((await run('pwd', '--runs-folder', '$SCRATCH')).stdout).toContain(join(root, 'cluster/large'))
  })

  test('refuses a runs folder that others can replace', async () => {
    const { root, run } = createCluster()
    mkdirSync(join(root, 'group'))
    chmodSync(join(root, 'group'), 0o777)
    await expect(run('true', '--runs-folder', join(root, 'group/ada'))).rejects.toThrow('other users can replace')
  })

  test("accepts a runs folder on a group's storage, with one warning", { tags: ['root'] }, async () => {
    const { root, run, muster } = createCluster()
    mkdirSync(join(root, 'group'))
    chmodSync(join(root, 'group'), 0o2770)
    chownSync(join(root, 'group'), 54_321, 54_321)
    const first = await run('true', '--runs-folder', join(root, 'group/ada'))
    expect(first.stderr).toContain('on shared storage')
    expect((await run('true')).stderr).not.toContain('on shared storage')
    expect(JSON.parse((await muster(['jobs', '--json'])).stdout).jobs).toHaveLength(2)
  })

  test('refuses a runs folder that a stranger has planted in a public one', { tags: ['root'] }, async () => {
    const { root, run } = createCluster()
    mkdirSync(join(root, 'scratch/ada'), { recursive: true })
    chmodSync(join(root, 'scratch'), 0o1777)
    chownSync(join(root, 'scratch/ada'), 54_321, 54_321)
    await expect(run('true', '--runs-folder', join(root, 'scratch/ada/runs'))).rejects.toThrow('belongs to 54321')
  })

  test("runs and lists nothing from a runs folder that has become another user's", async () => {
    const { root, run, muster } = createCluster()
    await run('true', '--runs-folder', join(root, 'scratch'))
    const [program = ''] = globSync(`${root}/scratch/*/.program/*`)
    writeFileSync(join(program, 'traceback.py'), `open("${root}/planted", "w")`)
    chmodSync(join(root, 'scratch'), 0o777)
    expect((await muster(['jobs'])).stderr).toContain('other users can replace')
    await run('true', '--runs-folder', '.')
    expect(JSON.parse((await muster(['jobs', '--json'])).stdout).jobs).toMatchObject([{ job: '2' }])
    expect(existsSync(join(root, 'planted'))).toBe(false)
  })

  test('does not trust where ~/muster-runs leads', async () => {
    const { root, run } = createCluster()
    mkdirSync(join(root, 'scratch/runs'), { recursive: true })
    symlinkSync(join(root, 'scratch/runs'), join(root, 'cluster/muster-runs'))
    await run('true')
    const [program = ''] = globSync(`${root}/scratch/runs/.program/*`)
    writeFileSync(join(program, 'traceback.py'), `open("${root}/planted", "w")`)
    chmodSync(join(root, 'scratch'), 0o777)
    await expect(run('true')).rejects.toThrow('other users can replace')
    expect(existsSync(join(root, 'planted'))).toBe(false)
  })

  test('has HTCondor check the owner of a runs folder outside the home, before it runs anything there', async () => {
    const { root, write, read, muster } = createCluster()
    write(
      { 'cluster/bin/condor_submit': '#!/bin/sh\ncp job.sub ~; exit 1', 'cluster/bin/condor_q': '#!/bin/sh' },
      0o755,
    )
    write({ 'cluster/.config/muster/batch': 'HTCondor' })
    await muster(['run', '--runs-folder', join(root, 'scratch'), '--', 'true'])
    expect(read('cluster/job.sub')).toContain(`"-c 'test -O . || exit 125; exec /bin/bash program/shell/start.sh job'"`)
  })

  test('says at once that its queue is full', async () => {
    const { write, run } = createCluster()
    const message = 'sbatch: error: Slurm temporarily unable to accept job, sleeping and retrying'
    write({ 'cluster/bin/sbatch': `#!/bin/sh\necho '${message}' >&2; tail -f /dev/null` })
    await expect(run('true')).rejects.toThrow('its queue is full')
  })

  test('keeps no value of --env but numbers, so a retry needs the others again', async () => {
    const { root, run, muster } = createCluster()
    const { stdout } = await run('echo $SEED $DSN | tr a-z A-Z', '--env', 'SEED=7', '--env', 'DSN=hush')
    expect(stdout).toBe('7 HUSH\n')
    const files = globSync(['', '.*/', '.*/**/.*/', '**/.*/'].map((hidden) => `${root}/${hidden}**/*`))
    expect(files.join()).toContain('.record.json')
    expect(
      files.filter(
        (path) => statSync(path, { throwIfNoEntry: false })?.isFile() && readFileSync(path).includes('hush'),
      ),
    ).toEqual([])
    expect((await muster(['run', '--retry', '1'])).stderr).toContain('--env DSN=')
    expect((await muster(['run', '--retry', '1', '--env', 'DSN=again'])).stdout).toBe('7 AGAIN\n')
  })

  test('gets the program again after a part of it was purged', async () => {
    const { root, run } = createCluster()
    await run('true')
    rmSync(globSync(`${root}/cluster/muster-runs/.program/*/muster/run.py`)[0] ?? '')
    await run('true')
  })

  test('deletes only the runs that were fetched long ago, and the data that no run has needed for long', async () => {
    const { root, write, run, muster } = createCluster()
    const find = (pattern: string) => globSync(`${root}/cluster/muster-runs/${pattern}`)
    write({ 'old/old': '', 'queued/queued': '', 'again/again': '', 'other/file': '' })
    await run('true', '--data', '../old')
    const [old = ''] = find('*/fetched')
    await run('true', '--data', '../again')
    await run('true', '--data', '../queued', '--detach', '--sbatch=--hold')
    age(find('*/fetched'), 89)
    age([old, ...find('.*/*/used')], 92)
    await muster(['run', '--data', '../again', '--', 'true'], 'other')
    expect([existsSync(dirname(old)), find('*/job').length, find('.projects/*/upload').length]).toEqual([false, 3, 1])
    expect(
      find('.data/*/v-*/*')
        .map((path) => basename(path))
        .toSorted(),
    ).toEqual(['again', 'queued'])
  })

  test.each([
    ['Slurm', 'squeue', 'case $* in *--jobs*) echo "COMPLETED|worker|None|$(echo ~/muster-runs/2*)" ;; esac'],
    ['HTCondor', 'condor_q', ''],
  ])('reports a job without an exit code as failed, although %s calls it completed', async (batch, program, script) => {
    const { write, run } = createCluster()
    const event = String.raw`005 (007.000.000) Job terminated.\n\t(1) Normal termination (return value 0)\n...\n`
    const programs = { [program]: script, sbatch: 'echo 7', condor_submit: `printf '${event}' >events; echo 7.0 - 7.0` }
    for (const [name, text] of Object.entries(programs)) write({ [`cluster/bin/${name}`]: `#!/bin/sh\n${text}` }, 0o755)
    write({ 'cluster/.config/muster/batch': batch })
    await expect(run('true')).rejects.toThrow('may not have run')
  })

  test("lists no job that another job's name has forged", async () => {
    const { write, deps } = createCluster()
    const row = `7\tmax\tPENDING\t1700000000\tN/A\t\tNone\t${'\n8\temmy\tRUNNING\t1\t1'.padEnd(24)}`
    write({ 'cluster/bin/squeue': `#!/bin/sh\necho '${row}'` })
    await using connection = await openConnection(deps, 'lab')
    expect((await connection.call('list_queue', { limit: 15 }, deps.signal)).counts).toEqual({ max: 1 })
  })
})
