import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { expect, test } from 'vitest'
import { createCommandLine } from './harness/command-line.ts'

const RECORD = {
  ...{
    version: 1,
    name: 'lab',
    stage: 'new',
    context: 'lab',
    source: 'lab.context',
    hypervisor: 'qemu',
    image: 'debian',
  },
  ...{
    cpus: 1,
    memoryMiB: 1024,
    diskGiB: 10,
    hasWindow: false,
    user: 'ada',
    folders: [],
    ports: [],
    usage: [],
    usagePorts: [],
  },
}

test.each([
  ['lab', 'vms/lab/vm.json'],
  ['--unused-images', `images/${'a'.repeat(32)}-debian.qcow2`],
])('muster vm delete %s deletes only after a yes', async (target, file) => {
  using cli = createCommandLine()
  const path = join(cli.folder, '.local/state/muster', file)
  const isDeletedAfter = async (flags: readonly string[], responses?: readonly ('y' | 'n')[]) => {
    await writePrivateFile(path, RECORD)
    await cli.run(['vm', 'delete', target, ...flags], { env: { PATH: cli.folder }, ...(responses && { responses }) })
    return !existsSync(path)
  }
  expect([await isDeletedAfter([]), await isDeletedAfter([], ['n'])]).toEqual([false, false])
  expect([await isDeletedAfter([], ['y']), await isDeletedAfter(['--yes'])]).toEqual([true, true])
})
