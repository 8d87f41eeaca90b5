import { rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { planJob } from '@muster/jobs/submit/plan-job.ts'
import { createLaptop } from '@muster/jobs/test/laptop.ts'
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

describe('a .env file', { tags: ['rsync', 'python3'] }, () => {
  const SHOW = 'cat .env || echo none'

  test('is sent after one --allow, unless it has a credential of a cloud', async () => {
    const { write, run } = createCluster()
    write({ 'local/.env': 'RATE=0.1\n' })
    expect(await run(SHOW, '--yes')).toMatchObject({
      stdout: 'none\n',
      stderr: expect.stringContaining('--allow .env'),
    })
    await run('true', '--allow', '.env')
    expect((await run(SHOW)).stdout).toBe('RATE=0.1\n')
    write({ 'local/.env': 'OS_PASSWORD=hush\n' })
    expect((await run(SHOW)).stdout).toBe('none\n')
  })

  test('cannot be replaced by a link to another file', async () => {
    const { root, write, run } = createCluster()
    write({ 'local/.env': 'RATE=0.1\n', 'local/password.txt': 'hush' })
    await run('true', '--allow', '.env')
    rmSync(join(root, 'local/.env'))
    symlinkSync('password.txt', join(root, 'local/.env'))
    expect((await run('cat password.txt || echo none')).stdout).toBe('none\n')
  })

  test.each([true, false])('is asked about once, if the answer is %s', async (isYes) => {
    const { write, deps } = createLaptop()
    write({ 'local/.env': 'RATE=0.1\n' })
    const responses = [isYes, !isYes]
    const terminal = { ...deps.terminal, confirm: async () => responses.shift() === true }
    for (const _ of [1, 2]) {
      const { input } = await planJob({ ...deps, terminal }, 'lab', { argv: ['true'], flags: {} })
      expect(input?.files.stamps.has('.env')).toBe(isYes)
    }
    expect(responses).toHaveLength(1)
  })
})
