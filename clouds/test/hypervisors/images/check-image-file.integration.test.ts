import { execSync } from 'node:child_process'
import { join, relative } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createFolder, createUser } from './publisher.ts'

const env = { PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }

/** Runs a command in a new folder with a raw image named `disk`, which has one partition. @returns the folder */
function withDisk(partitionType: string, command: string): string {
  const cwd = createFolder()
  const input = `label: gpt\ntype="${partitionType}"\n`
  execSync(`truncate -s 4M disk && sfdisk --no-tell-kernel disk && ${command}`, { cwd, env, input, stdio: 'pipe' })
  return cwd
}

describe('an image file', { tags: ['qemu-img', 'sfdisk'] }, () => {
  const conversions = ['-O raw', '-O qcow2', '-O qcow2 -c', '-O qcow2 -c -o compat=0.10,cluster_size=4k']

  test.each(conversions)('made with %s has the architecture of its root partition', async (options) => {
    const convert = `qemu-img convert ${options} disk image`
    const arm = join(withDisk('Linux root (ARM-64)', convert), 'image')
    const intel = join(withDisk('Linux root (x86-64)', convert), 'image')
    expect(await createUser({}, 'arm64').ensure(arm)).toBe(arm)
    expect(await createUser({}, 'x64').ensure(relative('.', intel))).toBe(intel)
    await expect(createUser({}, 'x64').ensure(arm)).rejects.toThrow('for arm64, but this computer is x86-64')
    await expect(createUser({}, 'arm64').ensure(intel)).rejects.toThrow('for x86-64, but this computer is arm64')
  })

  test('otherwise has the architecture in its name, if any', async () => {
    const folder = withDisk('linux', 'cp disk disk.aarch64')
    expect(await createUser({}).ensure(join(folder, 'disk'))).toBe(join(folder, 'disk'))
    await expect(createUser({}).ensure(join(folder, 'disk.aarch64'))).rejects.toThrow('for arm64')
  })

  test.each([
    ['true', 'Image not found'],
    ['mkfifo image', 'not a file'],
    ['touch image', 'not a disk image'],
    ['yes | head -c 4096 > image', 'not a disk image'],
    ['gzip < disk > image', 'gzip archive'],
    ['tar cf image disk', 'OVA archive'],
    ['qemu-img convert -O vmdk disk image', 'VMDK disk'],
    ['qemu-img convert -O vdi disk image', 'VDI disk'],
    ['qemu-img create -f qcow2 -F raw -b disk image', 'backing file'],
    ['qemu-img create -f qcow2 -o data_file=data image 4M', 'backing file'],
    ['qemu-img convert -O qcow2 disk image && truncate -s 1000 image', 'incomplete'],
  ])('is refused after "%s"', async (command, text) => {
    const checking = createUser({}).ensure(join(withDisk('linux', command), 'image'))
    await expect(checking).rejects.toMatchObject({ code: 'bad-image', message: expect.stringContaining(text) })
  })
})
