import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { DRAINING_FILE } from '../../src/plugins/batch-worker.ts'
import { LOST_FILE, PREPARE_SCRIPT, SPOOL_FOLDER } from '../../src/plugins/slurm/layout.ts'
import { factsOf } from '../example-facts.ts'
import { planText } from './plan-text.ts'

const CONTEXT =
  '[amiconfig]\nplugins=slurm apptainer lhc\n[lhc]\nexperiment=atlas\nuser=ada\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\nbuild_tools=on\n'

test.each([
  ['/usr/local/lib/muster-build-tools', 'debian-13'],
  ['/usr/local/lib/muster-build-tools', 'rocky-9'],
  ['/usr/local/lib/muster-job-secrets', 'debian-13'],
  ['/usr/local/sbin/muster-install-apptainer', 'debian-13'],
  ['/usr/local/bin/lhc', 'debian-13'],
] as const)('%s for %s passes ShellCheck', { tags: ['shellcheck'] }, (path, id) => {
  const input = planText(CONTEXT, factsOf(id)).file(path) ?? '?'
  const { stdout, status } = spawnSync('shellcheck', ['-'], { input, encoding: 'utf8' })
  expect([status, stdout]).toEqual([0, ''])
})

test("a compiler's stand-in works by its resolved path, and through a link with another name", () => {
  const root = mkdtempSync(join(tmpdir(), 'stand-ins-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const script = planText(CONTEXT, factsOf('debian-13')).file('/usr/local/lib/muster-build-tools') ?? ''
  const input = script.replaceAll(/\/(usr\/local|usr\/bin\/|var\/lib)/g, `${root}$&`)
  const commands = `sh -s prepare
    mkdir usr/bin; echo 'echo compiled "$1"' >usr/bin/gcc; chmod +x usr/bin/gcc
    "$(readlink -f usr/local/bin/gcc)" 'a b'
    ln -s usr/local/bin/gcc gcc-9; ./gcc-9 c`
  expect(spawnSync('sh', ['-ec', commands], { cwd: root, input, encoding: 'utf8' }).stdout).toBe(
    'compiled a b\ncompiled c\n',
  )
})

test.each([
  [[], 'idle', ''],
  [[DRAINING_FILE], '', 'drained'],
  [[DRAINING_FILE], 'down*', 'State=DRAIN drained'],
  [[DRAINING_FILE], 'drained', 'drained'],
  [[DRAINING_FILE], undefined, 'fails'],
  [[LOST_FILE], '', 'drained'],
])('with the files %j and the node state %j, the start of slurmd is: %j', (files, state, expected) => {
  const root = mkdtempSync(join(tmpdir(), 'slurmd-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const context = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=worker\nhead=10.0.0.1\nmunge_key=0123456789abcdef\n'
  const script = planText(context, factsOf('debian-13')).file(PREPARE_SCRIPT) ?? ''
  const part = script.slice(script.indexOf(`if [ -e ${DRAINING_FILE} ]`)).replaceAll(/\/(var\/lib|run)\//g, '.$&')
  const input = `timeout() { shift; "$@"; }
    sinfo() { ${state === undefined ? 'false' : `echo '${state}'`}; }
    scontrol() { printf '%s ' "$3"; }
    mkdir -p run .${SPOOL_FOLDER}; touch . ${files.map((file) => `.${file}`).join(' ')}
    SLURMD_OPTIONS="-Z --conf 'CPUs=2'"
    trap '[ $? = 0 ] || echo fails' EXIT
    ${part}
    [ ! -e run/muster-slurmd.env ] || . run/muster-slurmd.env
    [ "$SLURMD_OPTIONS" != "-Z --conf 'CPUs=2 State=DRAIN'" ] || echo drained
    [ ! -e .${LOST_FILE} ]`
  expect(spawnSync('sh', ['-e'], { cwd: root, input, encoding: 'utf8' }).stdout.trim()).toBe(expected)
})
