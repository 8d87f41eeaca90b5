import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { hashFile } from '@muster/packaging/checksums.ts'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { bootableDisk } from '../image/bootable-disk.ts'
import { runTool } from '../image/run-tool.ts'
import { testImage } from '../image/test-image.ts'
import { outputOf, startProgram } from '../program.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import { applianceTree, testAppliance } from './build.ts'
import { SERVER_ADDRESS, startVm } from './vm.ts'

const TIMEOUT_MS = 900_000

describe('muster-agent bake', { tags: ['appliance'], timeout: TIMEOUT_MS }, () => {
  let folder: string
  let env: Readonly<Record<string, string>>

  /** Bakes into a new folder, and checks that the original is untouched. */
  async function bake(image: string, ...options: readonly string[]) {
    const [before, out] = [await hashFile(image), mkdtempSync(join(folder, 'out '))]
    const result = join(out, 'baked.qcow2')
    const ended = await startProgram((await cachedBuild()).file, ['bake', image, result, ...options], { env }).ended
    expect(await hashFile(image)).toBe(before)
    return { ...ended, result, files: readdirSync(out) }
  }
  const refusal = (reason: RegExp) => ({ code: 65, stderr: expect.stringMatching(reason), files: [] })

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-bake-test-'))
    mkdirSync(join(folder, 'cache'))
    // libguestfs boots the kernel in /boot, which a container does not have.
    mkdirSync('/lib/modules', { recursive: true })
    const tree = await applianceTree()
    const [version] = readdirSync(join(tree, 'usr/lib/modules'))
    env = {
      SUPERMIN_KERNEL: `${tree}/boot/vmlinuz-${version}`,
      SUPERMIN_MODULES: `${tree}/usr/lib/modules/${version}`,
      LIBGUESTFS_CACHEDIR: join(folder, 'cache'),
      LIBGUESTFS_BACKEND_SETTINGS: 'force_tcg',
    }
  }, TIMEOUT_MS)
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  test('refuses another format, a disk that names a file of this computer, and one without a system', async () => {
    const [vmdk, chained, blank] = [join(folder, 'a.vmdk'), join(folder, 'b.qcow2'), join(folder, 'c.raw')]
    writeFileSync(blank, Buffer.alloc(2 ** 20))
    await runTool('qemu-img', ['create', '-f', 'vmdk', vmdk, '1M'])
    await runTool('qemu-img', ['create', '-f', 'qcow2', '-F', 'raw', '-b', blank, chained])
    expect(await bake(vmdk)).toMatchObject(refusal(/its format is vmdk/))
    expect(await bake(chained)).toMatchObject(refusal(/depends on another file/))
    expect(await bake(blank)).toMatchObject(refusal(/exactly one system/))
  })

  test('refuses an image that the agent does not fit into', async () => {
    const [tree = ''] = (await testImage('stock')).layers
    const usedMiB = Number.parseInt(await outputOf(startProgram('du', ['-sm', tree])), 10)
    const full = join(folder, 'full.raw')
    await runTool('mkfs.ext4', ['-q', '-d', tree, full, `${usedMiB + 120}M`])
    expect(await bake(full)).toMatchObject(refusal(/has \d+ MB free[\s\S]*virt-resize/))
  })

  test('replaces the coordinator of an image that was baked before', async () => {
    const first = await bake((await testAppliance()).qcow2, '--coordinator', 'https://old.example.org')
    const second = await bake(first.result, '--coordinator', 'https://new.example.org')
    expect(second, first.stderr + second.stderr).toMatchObject({ code: 0 })
    const args = ['--ro', '-a', second.result, '-i', 'cat', '/etc/muster/agent.conf']
    const config = await outputOf(startProgram('guestfish', args, { env }))
    expect(config.match(/^coordinator *=.*/gm)).toEqual([expect.stringContaining('new.example.org')])
  })

  test('turns a stock Debian 12 into an image that asks on its serial line, and then shows a PIN', async () => {
    const baked = await bake(await bootableDisk({}))
    expect(baked, baked.stderr).toMatchObject({ code: 0, files: ['baked.qcow2'] })
    const port = await freePort()
    const coordinator = await startCoordinator({ port, hasMesh: false })
    onTestFinished(() => coordinator.stop())
    await using vm = await startVm({ image: baked.result, ports: [port] })
    await vm.serial.expect(/Coordinator: /, { timeoutMs: 300_000 })
    const scan = ['-T', '30', '-t', 'ed25519', '-p', `${vm.sshPort}`, '127.0.0.1']
    await until('a new host key', async () => (await startProgram('ssh-keyscan', scan).ended).stdout || undefined)
    vm.serial.type(`http://${SERVER_ADDRESS}:${port}/pair\r`)
    await vm.serial.pin()
  })
})
