import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type Campus, startCampus } from './campus.ts'
import { equip, HOOK_TIMEOUT_MS, keepIfRequested, printedCommand, runIn } from './cases.ts'

describe('real work on a pool without Muster', {
  tags: ['htcondor', 'conda-channel', 'registry'],
  timeout: 300_000,
}, () => {
  const stack = new AsyncDisposableStack()
  let campus: Campus
  const target = () => ({ ...campus, host: 'campus', options: '--cluster campus' })
  const run = (commands: string, exitCode = 0) => runIn(target(), 'empty', commands, exitCode)
  /** Creates a file in her home on the cluster, until the end of the test. */
  async function write(path: string, line: string): Promise<void> {
    await campus.laptop.run(`echo '${line}' | ssh campus install -D /dev/stdin ${path}`)
    onTestFinished(async () => void (await campus.laptop.run(`ssh campus rm -f ${path}`)))
  }
  beforeAll(async () => {
    campus = await startCampus(stack, 'HTCondor')
    await equip(campus.laptop)
  }, HOOK_TIMEOUT_MS)
  afterAll(() => keepIfRequested(campus?.laptop).finally(() => stack.disposeAsync()), HOOK_TIMEOUT_MS)

  test('the MPI example is refused', async () => {
    expect((await runIn(target(), 'examples/mpi', printedCommand('mpi'), 64)).stderr).toContain(
      'only Slurm has --nodes',
    )
  })

  test("a job runs as the user, with her submit commands and its CPU's share of the memory", async () => {
    await write('.config/muster/htcondor.sub', 'requirements = Machine == "node2"')
    const { stdout, stderr } = await run(`muster run -- sh -c 'echo $(id -un) $HOME $(uname -n)'`)
    expect(stdout).toBe('al1815 /home/al1815 node2\n')
    expect(stderr).toContain('of 1.8G')
    await write('.config/muster/htcondor.sub', 'requirements = (')
    expect((await run('muster run -- true', 65)).stderr).toMatch(/HTCondor on campus rejected.*htcondor\.sub/s)
  })

  test('a job that no worker fits gets a warning, and says where to find out why it waits', async () => {
    const { stdout: job, stderr } = await run('muster run --detach --gpus a100:1 -- true')
    expect(stderr).toMatch(/may never start. They have 2 CPUs, 3.9G/)
    const status = async () => (await run(`muster logs --no-follow ${job}`)).stderr
    await expect.poll(status, { timeout: 30_000, interval: 1000 }).toContain('-better-analyze')
    await run(`muster cancel ${job}`)
  })

  test('on a host that has Slurm too, she chooses', async () => {
    await write('bin/sbatch', 'exit 1')
    await write('.profile', 'PATH=$PATH:~/bin')
    expect((await run('muster run -- true', 65)).stderr).toMatch(/both Slurm and HTCondor.*Slurm on campus rejected/s)
    await write('.config/muster/batch', 'htcondor')
    expect((await run('muster run -- true')).stderr).not.toContain('Slurm')
  })

  test('a pool that declares no shared file system is refused', async () => {
    await write('.condor/user_config', 'FILESYSTEM_DOMAIN = login')
    expect((await run('muster run -- true', 65)).stderr).toContain('do not share its home')
  })

  test.each(['', '--values a,b'])(
    'a job whose folder the workers lack fails, and leaves the queue: %s',
    async (sweep) => {
      const { stderr } = await run(`muster run --runs-folder /tmp ${sweep} -- true`, 1)
      expect(stderr).toMatch(/HTCondor: .*No such file.*next: .*share your home/s)
      expect(await campus.laptop.run('ssh campus condor_q -af ClusterId')).toBe('')
    },
  )
})
