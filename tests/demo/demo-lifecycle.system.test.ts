import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { outputOf } from '../program.ts'
import { LONG, SCREEN, startDemo } from './running-demo.ts'

describe('the demo', { tags: ['apt'], timeout: LONG.timeoutMs }, () => {
  test.each([
    ['SIGINT', /(Starting the coordinator)/],
    ['SIGHUP', /(Starting a cluster)/],
  ] as const)('leaves nothing behind when npm gets %s at %s', async (signal, moment) => {
    await using demo = startDemo([], ['npm', 'start'])
    await demo.printed(moment)
    await demo.program.stop(signal)
    await expect.poll(demo.listProcesses).toEqual([])
    expect(readdirSync(demo.temporary).filter((name) => name.startsWith('muster'))).toEqual([])
  })

  test('resumes from --data after kill -9', async () => {
    using data = mkdtempDisposableSync(join(tmpdir(), 'my data-'))
    const job = 'mkdir -p job && cd job && muster run -- printenv SLURMD_NODENAME </dev/null'
    await using first = startDemo(['--idle', '--data', data.path])
    await outputOf(
      await first.printed(SCREEN.pin).then((pin) => first.shell(`muster pair ${pin} --context muster/desktop --yes`)),
    )
    expect(await outputOf(first.shell(job))).toMatch(/^worker-/)

    await using duplicate = startDemo(['--data', data.path])
    expect(await duplicate.program.ended).toMatchObject({
      code: 64,
      stderr: expect.stringContaining('Another npm start'),
    })

    await first.program.stop('SIGKILL')
    await using again = startDemo(['--idle', '--data', data.path])
    expect(await again.printed(SCREEN.password)).toBe(await first.printed(SCREEN.password))
    expect(await outputOf(again.shell('muster machine list'))).toContain('muster-vm')
    expect(await outputOf(again.shell(job))).toMatch(/^worker-/)

    process.kill(Number(await again.printed(SCREEN.coordinatorPid)), 'SIGTERM')
    expect(await again.program.ended).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('The coordinator exited'),
    })
    await expect.poll(again.listProcesses).toEqual([])
  })

  test('without Slurm, the tour still pairs, overflows, heals and shrinks', async () => {
    await using demo = startDemo(['--tour', '--no-slurm'])
    const { code, stdout, stderr } = await demo.program.ended
    expect({ code, stderr }, stdout).toEqual({ code: 0, stderr: '' })
    expect(stdout).toMatch(
      /lists the machine.*overflowed to harbor.*replacement has joined.*one worker remains.*ran no jobs/s,
    )
  })
})
