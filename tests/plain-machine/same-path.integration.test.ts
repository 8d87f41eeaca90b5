import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { outputOf, startProgram } from '../program.ts'
import { PLAIN_MACHINE_NEEDS, startPlainMachine } from './machine.ts'

/** Records an absolute path on its first run, and writes there ever after, as MLflow does. */
const TRACKER = `import os
if not os.path.exists("meta.yaml"):
    open("meta.yaml", "w").write(os.path.abspath("runs"))
runs = open("meta.yaml").read()
os.makedirs(runs, exist_ok=True)
open(os.path.join(runs, "count.txt"), "a").write("x")`

async function setUp() {
  const machine = await startPlainMachine()
  onTestFinished(() => machine[Symbol.asyncDispose]())
  const folder = machine.project({ 'track.py': TRACKER })
  return {
    ...machine,
    folder,
    start: (script: string, ...options: readonly string[]) =>
      machine.muster(folder, 'run', '--allow-direct', '--software', 'none', ...options, '--', 'sh', '-ec', script),
    read: (name: string) => readFileSync(join(folder, name), 'utf8'),
  }
}

describe('--same-path', { tags: PLAIN_MACHINE_NEEDS }, () => {
  test("is suggested when a job fails at the laptop's path, and is then remembered", async () => {
    const { start, folder, read } = await setUp()
    await outputOf(startProgram('python3', ['track.py'], { cwd: folder }))
    expect((await start('python3 track.py').ended).stderr).toMatch(/Permission denied.*next: .*--same-path/s)

    const { code, stderr } = await start('python3 track.py', '--same-path').ended
    expect({ code, count: read('runs/count.txt') }, stderr).toEqual({ code: 0, count: 'xx' })
    const inHome = `~/${basename(folder)}/runs/count.txt`
    expect(await outputOf(start(`printf y >>${inHome}; pwd -P; echo $PWD; id -un`))).toBe(
      `${folder}\n${folder}\nemmy\n`,
    )
    expect(read('runs/count.txt')).toBe('xxy')

    expect((await start('srun true').ended).stderr).toMatch(/used last time.*--no-same-path/s)
    await outputOf(start('true', '--no-same-path'))
    expect(await outputOf(start('pwd'))).toContain('muster-runs')
  })

  test("is suggested when a result has the job's path, unless that is a log", async () => {
    const { start } = await setUp()
    expect((await start('pwd >train.log; echo 1 >result').ended).stderr).not.toContain('--same-path')
    expect((await start('python3 track.py').ended).stderr).toMatch(/meta.yaml has the job's path.*--same-path/)
  })

  test('gives each task of a sweep its own folder at that path, with the inputs beside it', async () => {
    const { start, folder, home, read } = await setUp()
    mkdirSync(join(home, 'data'))
    writeFileSync(join(home, 'data/in'), 'input\n')
    const script = `[ ! -e mine ]; touch mine; (cat ../data/in; pwd -P) >"${folder}/out-{}"`
    await outputOf(start(script, '--same-path', '--array', '1-3', '--allow', '../data'))
    expect(read('out-3')).toBe(`input\n${folder}\n`)
  })

  test('fails before the command runs where user namespaces are forbidden', async () => {
    const { start, bin, homeOf, run } = await setUp()
    // The limit applies to all that starts in this namespace.
    const forbid = `echo 0 >/proc/sys/user/max_user_namespaces; exec /usr/bin/python3 "$@"`
    writeFileSync(join(bin, 'python'), `#!/bin/sh\nexec unshare -c --keep-caps sh -c '${forbid}' sh "$@"`, {
      mode: 0o755,
    })
    writeFileSync(join(homeOf('emmy'), '.profile'), `export MUSTER_PYTHON=${bin}/python`)
    const { code, stderr } = await start('touch ~/ran', '--same-path').ended
    expect(stderr).toMatch(/does not let users mount.*--no-same-path/s)
    expect(code).toBe(125)
    expect(await run('ls')).not.toContain('ran')
  })
})
