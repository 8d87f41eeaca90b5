import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { onTestFinished } from 'vitest'
import type { VmDeps } from '../src/deps.ts'
import { saveVm, type VmRecord, vmFolderOf } from '../src/vm/vm-folder.ts'

/** A computer without a hypervisor or a coordinator, in a temporary folder. */
export function createComputer() {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'muster-computer-')))
  onTestFinished(() => rmSync(home, { recursive: true }))
  const unavailable = () => {
    throw new Error('not available in this test')
  }
  const clock = createVirtualClock()
  const deps: VmDeps = {
    environment: {
      ...{ platform: 'linux', childEnv: { PATH: home }, variables: {}, hostname: 'laptop', command: [] },
      ...{ home, workingFolder: home, configFolder: join(home, 'config'), stateFolder: join(home, 'state') },
    },
    clock,
    random: createSeededRandom(1),
    signal: new AbortController().signal,
    version: '1.0.0',
    connect: unavailable,
    openServer: unavailable,
    findDefaultServer: unavailable,
    findProgram: unavailable,
    emit: () => undefined,
  }
  const addVm = (name: string, change: Partial<VmRecord> = {}) =>
    saveVm({
      folder: vmFolderOf(deps, name),
      record: {
        ...{
          version: 1,
          name,
          stage: 'ready',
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
        ...change,
      },
    })
  return { home, deps, clock, addVm }
}
