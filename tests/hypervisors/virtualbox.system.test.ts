import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Host, type Hypervisor, SEED_FILE } from '@muster/clouds/hypervisors/hypervisor.ts'
import { machineOf } from '@muster/clouds/hypervisors/virtualbox/machine.ts'
import { createVirtualBox } from '@muster/clouds/hypervisors/virtualbox/virtualbox.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { testConformance } from './conformance.ts'
import { settingsOf, startRealVirtualBox, type VBox } from './real-virtualbox.ts'
import { prepareVm, signal, testHost } from './tiny-guest.ts'
import { CONTROLS, installVBoxManage, withQemuEngine } from './virtualbox-stand-in.ts'

describe('VirtualBox', { tags: ['qemu-machines'] }, () => {
  const resources = new AsyncDisposableStack()
  let root: string
  let real: VBox
  let standIn: VBox
  let hypervisor: Hypervisor

  async function driverOf(run: VBox['run'], host?: Partial<Host>): Promise<Hypervisor> {
    const bin = mkdtempSync(join(root, 'bin-'))
    resources.use(await installVBoxManage(bin, run))
    return await createVirtualBox(testHost(bin, host), signal)
  }
  const registry = async () => (await standIn.run('list', 'vms')).output + (await standIn.run('list', 'hdds')).output

  beforeAll(async () => {
    root = resources.adopt(mkdtempSync('/tmp/muster-vbox-'), (folder) => rmSync(folder, { recursive: true }))
    real = await startRealVirtualBox(root)
    standIn = resources.use(withQemuEngine(real, root))
    hypervisor = await driverOf(standIn.run)
  })
  afterAll(() => resources.disposeAsync())

  testConformance(() => ({ hypervisor, root }))

  test.each([
    ['x64', { platformArchitecture: 'x86', longmode: 'on', ioapic: 'on' }],
    ['arm64', { platformArchitecture: 'ARM', firmware: 'EFI' }],
  ] as const)(
    'without the stand-in, sets up an %s VM and reports the missing module',
    async (architecture, expected) => {
      const vm = await prepareVm(await driverOf(real.run, { architecture }), root)
      const { uuid, home } = machineOf(vm.folder)
      // It ends in the middle of one of VirtualBox's blocks.
      writeFileSync(join(vm.folder, SEED_FILE), Buffer.alloc(3 * 2 ** 20 + 2048, 'seed'))
      await vm.create()
      execFileSync('qemu-img', ['compare', join(vm.folder, SEED_FILE), join(home, 'seed.vdi')])
      await expect(vm.start({ cpus: 2, memoryMiB: 512 })).rejects.toThrow('kernel module is not loaded')
      expect(await settingsOf(real, uuid)).toMatchObject({
        ...expected,
        cpus: '2',
        memory: '512',
        localhostReachable: '1',
      })
      await vm.delete()
      expect(await registry()).toBe('')
    },
  )

  test('has the controls that the stand-in has', async () => {
    const { output } = await real.run('controlvm')
    for (const action of Object.keys(CONTROLS)) expect(output).toMatch(new RegExp(`controlvm <.*> ${action}\\s`))
  })

  test('recovers from an interruption after each step of creating a VM', async () => {
    let lastCommand = ''
    const interrupted = await driverOf(async (...args) => {
      const result = await standIn.run(...args)
      return args[0] === lastCommand ? { isOk: false, output: 'interrupted' } : result
    })
    const vm = await prepareVm(interrupted, root)
    for (lastCommand of ['createvm', 'storagectl', 'clonemedium', 'modifymedium', 'convertfromraw', 'storageattach']) {
      await expect(vm.create()).rejects.toThrow('interrupted')
    }
    lastCommand = ''
    await vm.create()
    await vm.start()
    await expect.poll(vm.console).toBe('1')
    await vm.delete()
    expect(await registry()).toBe('')
  })

  test('copes with a user who removes the folder, unregisters the VM, or pauses it', async () => {
    const vm = await prepareVm(hypervisor, root)
    const { uuid } = machineOf(vm.folder)
    await vm.create()
    rmSync(vm.folder, { recursive: true })
    // VirtualBox notices only after its service has exited for being idle.
    await expect.poll(registry, { interval: 15_000 }).toContain('inaccessible')
    vm.writeSeed()
    await vm.create()
    expect(await standIn.run('unregistervm', uuid)).toMatchObject({ isOk: true })
    await vm.start()
    await expect.poll(vm.console).toBe('1')
    await standIn.run('controlvm', uuid, 'pause')
    expect(await hypervisor.isPaused(vm.folder, signal)).toBe(true)
    await vm.stop('shutdown')
    expect(vm.console()).toBe('1!')
  })

  test('starts a saved VM on another port, without changing its hardware', async () => {
    const vm = await prepareVm(hypervisor, root)
    const { uuid } = machineOf(vm.folder)
    await vm.create()
    writeFileSync(join(vm.folder, 'state.sav'), '')
    await real.run('adoptstate', uuid, join(vm.folder, 'state.sav'))
    const { VMState, memory } = await settingsOf(real, uuid)
    expect([VMState, await vm.isRunning()]).toEqual(['saved', false])
    await vm.start()
    expect(await settingsOf(real, uuid)).toMatchObject({
      memory,
      'Forwarding(0)': `ssh,tcp,127.0.0.1,${vm.spec.sshPort},,22`,
    })
  })
})
