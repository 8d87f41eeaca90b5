import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  CONSOLE_FILE,
  type Host,
  type Hypervisor,
  SEED_FILE,
  type VmSpec,
} from '@muster/clouds/hypervisors/hypervisor.ts'
import { createSeedImage } from '@muster/runtime/files/seed-image.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { onTestFinished } from 'vitest'
import { freePort } from '../running/free-port.ts'

/** A signal that never aborts. */
export const signal = new AbortController().signal

const COUNTER_OFFSET = 0x100
/** A boot sector for QEMU's q35 board, whose ACPI registers are at port 0x600. */
const PROGRAM = [
  '31c0 8ed8 8ec0', // ds = es = 0
  'fe06007d', // increment the counter
  'b80103 bb007c b90100 b600 cd13', // write this sector back to the disk
  'ba0206 b80001 ef', // enable the power button
  'baf803 a0007d ee', // print the counter
  'fb f4 ba0006 ed f6c401 74f5', // sleep until the button is pressed
  'baf803 b021 ee', // print "!"
  'ba0406 b80020 ef f4', // power off
]

/** Writes the image of a guest that prints how often it has booted, and "!" when it shuts down. @returns its path */
export function writeTinyImage(folder: string, format: 'raw' | 'qcow2' = 'qcow2'): string {
  const disk = Buffer.alloc(2 ** 20)
  disk.write(PROGRAM.join('').replaceAll(' ', ''), 'hex')
  disk.write('0', COUNTER_OFFSET)
  disk.write('55aa', 510, 'hex')
  const raw = join(mkdtempSync(join(folder, 'image, ü-')), 'tiny')
  writeFileSync(raw, disk)
  if (format === 'raw') return raw
  execFileSync('qemu-img', ['convert', '-c', '-O', 'qcow2', raw, `${raw}.img`])
  chmodSync(`${raw}.img`, 0o444)
  return `${raw}.img`
}

/** Describes a Linux computer whose programs are in `path`. */
export function testHost(path: string, overrides: Partial<Host> = {}): Host {
  return {
    platform: 'linux',
    architecture: 'x64',
    // Nothing serves this display, so no window opens.
    childEnv: { PATH: path, DISPLAY: ':9876' },
    variables: { MUSTER_EMULATE: '1' },
    imagesFolder: '/nonexistent',
    clock: systemClock,
    ...overrides,
  }
}

/** Prepares the folder of a VM below `parent`. The VM is deleted when the test ends. */
export async function prepareVm(hypervisor: Hypervisor, parent: string, name = 'vm') {
  const folder = join(mkdtempSync(join(parent, 'vms-')), name)
  const writeSeed = () => {
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, SEED_FILE), createSeedImage('cidata', { 'meta-data': '{}' }))
  }
  writeSeed()
  onTestFinished(() => hypervisor.delete(folder, signal))
  const spec: VmSpec = { cpus: 1, memoryMiB: 128, sshPort: await freePort(), hasWindow: false }
  return {
    folder,
    spec,
    writeSeed,
    create: (image = writeTinyImage(parent)) => hypervisor.create(folder, { image, sizeGiB: 2 }, signal),
    start: (changes: Partial<VmSpec> = {}) => hypervisor.start(folder, { ...spec, ...changes }, signal),
    stop: (mode: 'shutdown' | 'power-off') => hypervisor.stop(folder, mode, signal),
    delete: () => hypervisor.delete(folder, signal),
    isRunning: () => hypervisor.isRunning(folder, signal),
    console: () => readFileSync(join(folder, CONSOLE_FILE), 'utf8'),
  }
}
