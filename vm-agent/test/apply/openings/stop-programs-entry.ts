// Prints what is done about a program whose session has ended in this boot. See `runInNamespaces`.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { TargetMachine } from '../../../src/apply/machine.ts'
import { stopPrograms } from '../../../src/apply/openings/programs.ts'
import { hideFolder } from '../../run-in-namespaces.ts'

const session = { type: 'programs', subject: 'session-c1.scope', bootId: 'current' } as const
const files = {
  '/proc/sys/kernel/random/boot_id': session.bootId,
  '/proc/9/cgroup': `0::/user.slice/${session.subject}\n`,
  '/proc/9/stat': '9 (tunnel) S',
}

hideFolder('/proc')
for (const [path, text] of Object.entries(files)) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
const machine = {
  setting: { isLive: true },
  tree: { entry: async () => ({ type: 'directory' }) },
  runTool: async () => ({ exitCode: 0, output: Buffer.from('ActiveState=inactive') }),
}
const { note = null } = await stopPrograms(session, machine as unknown as TargetMachine)
process.stdout.write(JSON.stringify(note))
