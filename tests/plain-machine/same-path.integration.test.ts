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

describe("the laptop's path", { tags: PLAIN_MACHINE_NEEDS }, () => {
  test('is the default, so what a first job records is valid on the laptop', async () => {
    const { start, folder, read, run } = await setUp()
    const script = 'python3 track.py; ln -sfn "$PWD/runs" latest; pwd -P; id -un'
    expect(await outputOf(start(script))).toBe(`${folder}\nemmy\n`)
    await outputOf(startProgram('python3', ['track.py'], { cwd: folder }))
    const { stderr } = await start(`printf y >>~/${basename(folder)}/runs/count.txt; mkdir ~/out; echo 1 >~/out/fit`)
      .ended
    expect(read('latest/count.txt'), stderr).toBe('xxy')
    expect(stderr).toContain('stay on gpubox: ~/out/fit\n')
    expect(await run('ls; cat out/fit')).toBe('muster-runs\nout\n1\n')
  })

  test('holds for an allowed folder too', async () => {
    const { start, folder, home } = await setUp()
    mkdirSync(join(home, 'lab/tools'), { recursive: true })
    writeFileSync(join(home, 'lab/tools/fit.py'), 'print("fit")')
    writeFileSync(join(home, 'big.csv'), 'data\n')
    writeFileSync(join(folder, 'main.py'), `import sys; sys.path.insert(0, "${home}/lab/tools"); import fit`)
    expect((await start('python3 main.py').ended).stderr).toContain(`--allow ${home}/lab/tools`)
    const options = ['--allow', `${home}/lab/tools`, '--data', `${home}/big.csv`]
    const { stdout, stderr } = await start(`python3 main.py; cat ${home}/big.csv`, ...options).ended
    expect(stdout, stderr).toBe('fit\ndata\n')
    expect(stderr).not.toMatch(/outside/)
  })

  test('gives each task of a sweep its own folder at that path, with the inputs beside it', async () => {
    const { start, folder, home, read } = await setUp()
    mkdirSync(join(home, 'data'))
    writeFileSync(join(home, 'data/in'), 'input\n')
    const script = `[ ! -e mine ]; touch mine; (cat ../data/in; pwd -P) >"${folder}/out-{}"`
    await outputOf(start(script, '--array', '1-3', '--allow', '../data'))
    expect(read('out-3')).toBe(`input\n${folder}\n`)
  })

  test('where user namespaces are forbidden, stops only a job that needs it', async () => {
    const { start, folder, bin, homeOf, run } = await setUp()
    // The limit applies to all that starts in this namespace.
    const forbid = `for kind in user mnt; do echo 0 >/proc/sys/user/max_\${kind}_namespaces; done; exec /usr/bin/python3 "$@"`
    const ifInside = 'grep -qx 0 /proc/sys/user/max_user_namespaces && exec /usr/bin/python3 "$@"'
    writeFileSync(
      join(bin, 'python'),
      `#!/bin/sh\n${ifInside}\nexec unshare -c --keep-caps sh -c '${forbid}' sh "$@"`,
      {
        mode: 0o755,
      },
    )
    for (const name of ['.profile', '.bashrc'])
      writeFileSync(join(homeOf('emmy'), name), `export MUSTER_PYTHON=${bin}/python`)
    expect(await outputOf(start('pwd'))).toContain('muster-runs')
    writeFileSync(join(folder, 'study.json'), `"${folder}/data"`)
    expect((await start('touch ~/ran').ended).stderr).toMatch(/study.json contains this path.*--no-same-path/s)
    const { code, stderr } = await start('touch ~/ran', '--same-path').ended
    expect(stderr).toMatch(/does not let users mount.*--no-same-path/s)
    expect(code).toBe(125)
    expect(await run('ls')).not.toContain('ran')
  })
})
