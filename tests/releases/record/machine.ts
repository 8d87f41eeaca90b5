import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeSource } from '@muster/vm-agent/test/apply/shell-tree.ts'
import { outputOf, type RunningProgram, startProgram } from '../../program.ts'
import { until } from '../../until.ts'
import { CURRENT_CONTEXT, FIRST_CONTEXT } from '../machine-sample.ts'
import { saveSnapshot, snapshotPath } from '../snapshot.ts'

/** The shell and its libraries, which a test copies from its own computer, and the contexts' files. */
const OMITTED = ['bin', 'lib', 'lib64', 'usr', '*.yaml']

/** It takes long enough to be killed in the middle. */
const LONG_CONTEXT = `#cloud-config\nwrite_files:\n${Array.from(
  { length: 500 },
  (_, index) => `  - { path: /etc/part-${index}, content: new }\n`,
).join('')}`

/** Records a machine that a release's agent has configured twice, and the same one after a killed apply. Needs root. */
export async function recordMachine(checkout: string, version: string): Promise<void> {
  const root = makeSource()
  function apply(name: string, text: string, ...options: readonly string[]): RunningProgram {
    writeFileSync(join(root, name), text)
    const args = [join(checkout, 'vm-agent/src/main.ts'), 'apply', name, '--root', root, ...options]
    return startProgram(process.execPath, args, { cwd: root })
  }
  const readJournal = () => globSync(`${root}/var/lib/muster/journal/*/log`).map((log) => readFileSync(log, 'utf8'))
  try {
    await outputOf(apply('first.yaml', FIRST_CONTEXT))
    await outputOf(apply('lab.yaml', CURRENT_CONTEXT))
    saveSnapshot(root, snapshotPath(version, 'machine'), { omit: OMITTED, placeholders: { root } })

    const applying = apply('long.yaml', LONG_CONTEXT)
    await until('the first changes', () => readJournal().find((log) => log.includes('part-2')), { everyMs: 1 })
    await applying.stop('SIGKILL')
    if (readJournal().length === 0) throw new Error('the apply was not interrupted')
    saveSnapshot(root, snapshotPath(version, 'interrupted-machine'), { omit: OMITTED, placeholders: { root } })
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
}
