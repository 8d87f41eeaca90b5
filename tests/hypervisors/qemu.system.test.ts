import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, statfsSync, symlinkSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Hypervisor } from '@muster/clouds/hypervisors/hypervisor.ts'
import { probeAccelerator } from '@muster/clouds/hypervisors/qemu/acceleration.ts'
import { findInstallation } from '@muster/clouds/hypervisors/qemu/installation.ts'
import { createQemu } from '@muster/clouds/hypervisors/qemu/qemu.ts'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { testConformance } from './conformance.ts'
import { prepareVm, signal, testHost, writeTinyImage } from './tiny-guest.ts'

let root: string
let hypervisor: Hypervisor

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-qemu-'))
})
afterAll(() => rmSync(root, { recursive: true }))

async function bootedVm() {
  const vm = await prepareVm(hypervisor, root)
  await vm.create()
  await vm.start()
  await expect.poll(vm.console).toBe('1')
  return vm
}

describe('QEMU', { tags: ['qemu-system-x86_64', 'qemu-img'] }, () => {
  beforeAll(async () => {
    hypervisor = await createQemu(testHost('/usr/bin'), signal)
  })

  testConformance(() => ({ hypervisor, root }))

  test('starts again after it was killed, also if its process ID was reused', async () => {
    const vm = await bootedVm()
    // A restart flushes the disk.
    await vm.stop('shutdown')
    await vm.start()
    await expect.poll(vm.console).toBe('2')
    const pidFile = join(vm.folder, 'qemu.pid')
    process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGKILL')
    await expect.poll(vm.isRunning).toBe(false)
    writeFileSync(pidFile, `${process.pid}\n`)
    await vm.start()
    await expect.poll(vm.console).toBe('3')
  })

  test('serves many commands at once', async () => {
    const vm = await bootedVm()
    expect(await Promise.all(Array.from({ length: 10 }, vm.isRunning))).not.toContain(false)
    await Promise.all([vm.stop('shutdown'), vm.stop('shutdown'), vm.stop('shutdown')])
    expect(vm.console()).toBe('1!')
  })

  test('says why it did not start', async () => {
    const vm = await prepareVm(hypervisor, root)
    const image = writeTinyImage(root)
    await vm.create(image)
    rmSync(image)
    await expect(vm.start()).rejects.toThrow(image)
  })

  test('pauses on a full disk, and continues once there is space', { tags: ['root'] }, async () => {
    const small = mkdtempSync(join(root, 'small-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=2m', 'small', small])
    onTestFinished(() => void execFileSync('umount', ['--lazy', small]))
    const vm = await prepareVm(hypervisor, small)
    const image = writeTinyImage(root)
    const filler = join(small, 'filler')
    const fill = (freeBlocks: number) => {
      const { bavail, bsize } = statfsSync(small)
      writeFileSync(filler, Buffer.alloc((bavail - freeBlocks) * bsize))
    }
    fill(0)
    await expect(vm.create(image)).rejects.toMatchObject({ code: 'disk-full' })
    rmSync(filler)
    await vm.create(image)
    fill(0)
    await expect(vm.start()).rejects.toMatchObject({ code: 'disk-full' })
    rmSync(filler)
    fill(4)
    await vm.start()
    await expect.poll(() => hypervisor.resume(vm.folder, signal).catch(({ code }) => code)).toBe('disk-full')
    expect(await hypervisor.isPaused(vm.folder, signal)).toBe(true)
    await expect(vm.stop('shutdown')).rejects.toMatchObject({ code: 'disk-full' })
    rmSync(filler)
    await vm.start()
    await expect.poll(vm.console).toBe('1')
  })

  test.each([
    ['macos', 'HVF'],
    ['windows', 'WHPX'],
  ] as const)('falls back to emulation on %s when %s fails', async (platform, name) => {
    const qemu = await createQemu(testHost(`${windowsPrograms()}:/usr/bin`, { platform, variables: {} }), signal)
    expect((await qemu.checkAcceleration(signal))?.message).toContain(`${name} failed`)
    const vm = await prepareVm(qemu, root)
    await vm.create()
    await vm.start()
    await expect.poll(vm.console).toBe('1')
  })
})

describe('QEMU, controlled as on Windows', { tags: ['qemu-system-x86_64', 'qemu-img'] }, () => {
  beforeAll(async () => {
    hypervisor = await createQemu(testHost(windowsPrograms(), { platform: 'windows' }), signal)
  })

  testConformance(() => ({ hypervisor, root }))

  test('ignores commands without the key', async () => {
    const vm = await bootedVm()
    const socket = connect(Number(readFileSync(join(vm.folder, 'monitor.port'), 'utf8')), '127.0.0.1')
    await once(socket, 'connect')
    socket.end('{"execute":"qmp_capabilities"}\n{"execute":"quit"}\n').resume()
    await once(socket, 'close').catch(() => undefined)
    await vm.stop('shutdown')
    expect(vm.console()).toBe('1!')
  })
})

describe('firmware', {
  tags: ['arm64-firmware', 'ovmf', 'qemu-system-aarch64', 'qemu-system-x86_64', 'qemu-img'],
}, () => {
  test.each(['x64', 'arm64'] as const)(
    'passes the probe on %s with an accelerator that works',
    async (architecture) => {
      const host = testHost('/usr/bin', { architecture })
      expect(await probeAccelerator(host, await findInstallation(host, signal), 'tcg', signal)).toBeUndefined()
    },
  )

  test('tries to boot the disk on arm64', async () => {
    const vm = await prepareVm(await createQemu(testHost('/usr/bin', { architecture: 'arm64' }), signal), root)
    await vm.create()
    await vm.start({ memoryMiB: 256 })
    await expect.poll(vm.console).toMatch(/BdsDxe.*Pci\(0x2,0x0\)/)
  })
})

/** Returns a folder with this machine's QEMU under its Windows names. */
function windowsPrograms(): string {
  const folder = mkdtempSync(join(root, 'bin-'))
  for (const name of ['qemu-system-x86_64', 'qemu-img']) symlinkSync(`/usr/bin/${name}`, join(folder, `${name}.exe`))
  return folder
}
