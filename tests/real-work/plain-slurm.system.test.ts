import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Campus, startCampus } from './campus.ts'
import { equip, HOOK_TIMEOUT_MS, keepIfRequested, printedCommand, runIn, testRealWork } from './cases.ts'

const OPTIONS = '--cluster campus --account physics --partition short'

describe('real work on a Slurm without Muster', {
  tags: ['slurm', 'conda-channel', 'registry'],
  timeout: 300_000,
}, () => {
  const stack = new AsyncDisposableStack()
  let campus: Campus
  const target = (options = `${OPTIONS} --install-on login`) => ({ ...campus, host: 'campus', options })
  beforeAll(async () => {
    campus = await startCampus(stack, 'Slurm')
    await equip(campus.laptop)
  }, HOOK_TIMEOUT_MS)
  afterAll(() => keepIfRequested(campus?.laptop).finally(() => stack.disposeAsync()), HOOK_TIMEOUT_MS)

  test('a job that Slurm rejects lists the partitions', async () => {
    const { code, stderr } = await campus.laptop.start('mkdir empty; cd empty; muster run --cluster campus -- true')
      .ended
    expect(code).not.toBe(0)
    expect(stderr).toMatch(/--partition.*short|short.*--partition/s)
  })

  test('a worker without internet suggests installing on the login node', async () => {
    const { stderr } = await runIn(target(OPTIONS), 'examples/analysis', printedCommand('analysis'), 125)
    expect(stderr).toContain('--install-on login')
  })

  testRealWork(target)

  test('several commands share one login, and a job runs as the user in her account', async () => {
    const before = campus.logins()
    const commands = `muster run -- sh -c 'id -un; echo $SLURM_JOB_ACCOUNT'; muster jobs --cluster campus >&2`
    expect((await runIn(target(), 'empty', commands)).stdout).toBe('al1815\nphysics\n')
    expect(before).toBeGreaterThan(0)
    expect(campus.logins() - before).toBeLessThanOrEqual(1)
  })
})
