import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import type { Hypervisor } from '@muster/clouds/hypervisors/hypervisor.ts'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { expect, test } from 'vitest'
import { prepareVm, writeTinyImage } from './tiny-guest.ts'

/** Declares the tests that every hypervisor must pass. @param subject - returns it, and a folder for its VMs */
export function testConformance(subject: () => { readonly hypervisor: Hypervisor; readonly root: string }): void {
  const newVm = (name?: string) => prepareVm(subject().hypervisor, subject().root, name)

  test('keeps the disk across shutdowns and power-offs, and every call can be repeated', async () => {
    const vm = await newVm()
    for (const [mode, booted, stopped] of [
      ['shutdown', '1', '1!'],
      ['power-off', '2', '2'],
      ['shutdown', '3', '3!'],
    ] as const) {
      await vm.create()
      await vm.start()
      await expect.poll(vm.console).toBe(booted)
      await vm.start()
      expect(await vm.isRunning()).toBe(true)
      await vm.stop(mode)
      expect([await vm.isRunning(), vm.console()]).toEqual([false, stopped])
      await vm.stop(mode)
    }
  })

  test('stops and deletes a VM that was never created', async () => {
    const vm = await newVm()
    rmSync(vm.folder, { recursive: true })
    await vm.stop('shutdown')
    await vm.delete()
    expect(await vm.isRunning()).toBe(false)
  })

  test.each(['qcow2', 'raw'] as const)(
    'runs two VMs of the same name on larger copies of a %s image',
    async (format) => {
      const image = writeTinyImage(subject().root, format)
      const original = readFileSync(image)
      const [first, second] = [await newVm(), await newVm()]
      await Promise.all([first.create(image), second.create(image)])
      const [disk = ''] = globSync(join(first.folder, '**/disk.*'))
      expect(execFileSync('qemu-img', ['info', disk], { encoding: 'utf8' })).toContain('virtual size: 2 GiB')
      for (const vm of [first, second]) {
        await vm.start()
        await expect.poll(vm.console).toBe('1')
      }
      await first.delete()
      expect([await first.isRunning(), await second.isRunning()]).toEqual([false, true])
      expect(readFileSync(image).equals(original)).toBe(true)
    },
  )

  test('reports a port that is taken, and forwards another one on loopback only', async () => {
    const vm = await newVm()
    await vm.create()
    await vm.start()
    await vm.stop('power-off')
    await using other = createServer().listen(vm.spec.sshPort, '127.0.0.1')
    await once(other, 'listening')
    await expect(vm.start()).rejects.toMatchObject({ code: 'port-in-use' })
    expect(await vm.isRunning()).toBe(false)
    const sshPort = await findFreePort(vm.spec.sshPort)
    await vm.start({ sshPort })
    expect(execFileSync('ss', ['-Hltn', `sport = ${sshPort}`], { encoding: 'utf8' })).toContain(`127.0.0.1:${sshPort}`)
  })

  test('works in a long and odd path, and without the window that cannot open', async () => {
    const vm = await newVm(`${'long'.repeat(30)}/Zoë's VMs, a=b $x`)
    await vm.create()
    await vm.start({ hasWindow: true })
    await expect.poll(vm.console).toBe('1')
    await vm.stop('shutdown')
    expect(vm.console()).toBe('1!')
  })

  test('creates a VM after a failed attempt, and a fresh one in the folder of a deleted one', async () => {
    const vm = await newVm()
    await expect(vm.create('/nonexistent')).rejects.toMatchObject({ code: 'hypervisor-failed' })
    for (let round = 0; round < 2; round++) {
      vm.writeSeed()
      await vm.create()
      await vm.start()
      await expect.poll(vm.console).toBe('1')
      await vm.delete()
      rmSync(vm.folder, { recursive: true })
    }
  })
}
