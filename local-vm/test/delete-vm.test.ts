import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { hostOf } from '../src/vm/host.ts'
import { deleteVm } from '../src/vm/lifecycle.ts'
import { findUnusedImages } from '../src/vm/unused-images.ts'
import { listVms } from '../src/vm/vm-folder.ts'
import { createComputer } from './computer.ts'

test('deleting a VM leaves its shared folder and the other VMs', async () => {
  const { home, deps, addVm } = createComputer()
  writeFileSync(join(home, 'thesis'), 'text')
  await addVm('kept')
  expect(await deleteVm(deps, await addVm('old', { folders: [home] }))).toBe(true)
  expect((await listVms(deps)).map(({ record }) => record.name)).toEqual(['kept'])
  expect(readFileSync(join(home, 'thesis'), 'utf8')).toBe('text')
})

test("an image is unused only if Muster has downloaded it, and it is known that no VM's disk is based on it", async () => {
  const { home, deps, addVm } = createComputer()
  const { imagesFolder } = hostOf(deps)
  const [used, unused, downloading] = ['debian-12.qcow2', 'debian-13.qcow2', 'rocky.part'].map(
    (name) => `${'a'.repeat(32)}-${name}`,
  )
  mkdirSync(imagesFolder, { recursive: true })
  for (const name of [used, unused, downloading, 'my-own.qcow2']) writeFileSync(join(imagesFolder, `${name}`), '')
  const { folder } = await addVm('lab')
  writeFileSync(join(folder, 'disk.qcow2'), `backing file: ${used}`)
  expect((await findUnusedImages(deps)).map(({ path }) => basename(path))).toEqual([unused])
  symlinkSync(join(home, 'unplugged'), join(folder, '../moved'))
  await expect(findUnusedImages(deps)).rejects.toThrow('ENOENT')
})
