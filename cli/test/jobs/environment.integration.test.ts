import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createCluster } from './cluster.ts'

describe("a job's environment", { tags: ['rsync', 'python3'] }, () => {
  test("has the laptop's time zone and locale, and not the cluster's", async () => {
    const { write, run } = createCluster({ TZ: 'JST-9', LC_COLLATE: 'C' })
    write({ 'cluster/.profile': 'export LC_ALL=C.UTF-8 TZ=UTC' })
    const script = 'date -d @0 +%H; echo "$LC_ALL|$LC_COLLATE"'
    expect((await run(script)).stdout).toBe('09\n|C\n')
    expect((await run(script, '--env', 'TZ=EST5')).stdout).toBe('19\n|C\n')
  })

  test('lacking her locale or time zone stops only a job that depends on it', async () => {
    const { run } = createCluster({ LANG: 'xx_XX.UTF-8' })
    expect(await run('echo $LANG')).toMatchObject({ stdout: 'C.UTF-8\n', stderr: expect.not.stringContaining('lacks') })
    await expect(run('echo | sort')).rejects.toThrow(/125.*lacks your locale xx_XX.UTF-8/s)
    await run('echo | sort', '--env', 'LC_ALL=C.UTF-8')
    await expect(run('date -d @0', '--env', 'TZ=Moon/Base')).rejects.toThrow('lacks your time zone Moon/Base')
  })

  test('names a program that only the laptop has, before the job is submitted', async () => {
    const { root, write, muster, deps } = createCluster()
    write({ 'tools/nextflow': '', 'tools/samtools': '', 'cluster/site/samtools': '' }, 0o755)
    write({ 'cluster/.profile': 'PATH=~/site:$PATH', 'local/job.sh': 'samtools view | sort\ntime nextflow run' })
    Object.assign(deps.environment.variables, { PATH: `${root}/tools:/usr/bin:/bin` })
    const { stderr } = await muster(['run', '--', 'bash', 'job.sh'])
    expect(stderr.match(/The job runs \w+|Submitted/g)).toEqual(['The job runs nextflow', 'Submitted'])
  })

  test.each([
    ['', true],
    ['cat ~/pid', false],
  ])('with a GPU whose processes are %j, it is reported as unused: %s', async (processes, isReported) => {
    const { write, run } = createCluster()
    write({ 'cluster/bin/nvidia-smi': `#!/bin/sh\n${processes}`, 'cluster/.profile': 'PATH=~/bin:$PATH' }, 0o755)
    // The mark stands for a first minute without any use.
    const script = `touch "$MUSTER_RUN/gpu-watched"; echo $$ >~/pid
      [ -z "$(nvidia-smi)" ] || until [ -e "$MUSTER_RUN/gpu-used" ]; do sleep 0.1; done`
    expect((await run(script, '--gpus', '1')).stderr.includes('never seen to use it')).toBe(isReported)
  })
})

describe('what a job would lack', { tags: ['rsync', 'python3'] }, () => {
  test('stops it before any upload, arrives after a yes, and leaves the cluster after a no', async () => {
    const { root, write, run, muster } = createCluster({ MODEL: 'large' })
    write({ 'local/.env': 'RATE=0.1\n' })
    const show = 'cat .env || echo none; printenv MODEL || echo small'
    expect(await muster(['run', '--yes', '--', 'sh', '-c', show])).toMatchObject({ code: 64, stdout: '' })
    expect(existsSync(join(root, 'cluster/muster-runs/.projects'))).toBe(false)
    await muster(['run', '--', 'sh', '-c', show], 'local', ['y'])
    expect((await run(show)).stdout).toBe('RATE=0.1\nlarge\n')
    expect((await run(show, '--without', '.env', '--without', 'MODEL')).stdout).toBe('none\nsmall\n')
    expect((await muster(['run', '--retry', '2'])).stdout).toBe('none\nsmall\n')
  })

  test('does not include the ignored files that an earlier job has written', async () => {
    const { write, run } = createCluster()
    write({ 'local/.gitignore': '*.json\nout' })
    await run('mkdir out; echo a: 1 | tee fit.json >out/run.yaml')
    await run('echo b: 2 >>fit.json')
    expect((await run('cat fit.json out/run.yaml')).stdout).toBe('a: 1\nb: 2\na: 1\n')
  })

  test('includes results that wait, but not those that it can fetch first', async () => {
    const { run, muster } = createCluster()
    const build = (text: string) => muster(['run', '--', 'sh', '-c', `echo echo ${text} >sim.sh`])
    await run('echo 1 >a.csv', '--detach')
    expect((await run('cat a.csv')).stdout).toBe('1\n')

    await build('old')
    await expect(run('true')).rejects.toThrow(/job-3 .*sim.sh.*"--accept sim.sh".*"--without job-3"/s)
    await run('test ! -e sim.sh', '--without', 'job-3')
    expect((await run('test ! -e sim.sh')).stderr).not.toContain('job-3')

    await build('new')
    await muster(['logs', '3', '--discard'])
    await muster(['logs', '6'], 'local', ['n'])
    expect((await muster(['run', '--', 'sh', 'sim.sh'], 'local', ['y'])).stdout).toMatch(/^new/)
  })
})
