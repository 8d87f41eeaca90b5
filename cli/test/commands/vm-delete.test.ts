import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { removeImages } from '../../src/commands/vm/delete.ts'
import { createLaptop } from '../laptop.ts'

const STATE = '.local/state/muster'
const imageOf = (letter: string) => `${letter.repeat(32)}-debian.qcow2`

test('an image is deleted only if the prompt has listed it, and it is still unused afterward', async () => {
  const { root, deps, write } = createLaptop()
  const [unused, usedLater, usedBefore] = [imageOf('a'), imageOf('b'), imageOf('c')]
  write(Object.fromEntries([unused, usedLater, usedBefore].map((name) => [`${STATE}/images/${name}`, ''])))
  write({ [`${STATE}/vms/old/disk.qcow2`]: usedBefore })
  async function confirm() {
    rmSync(join(root, STATE, 'vms/old'), { recursive: true })
    write({ [`${STATE}/vms/new/disk.qcow2`]: usedLater })
    return true
  }
  await removeImages({ ...deps, terminal: { ...deps.terminal, confirm } }, false)
  expect(readdirSync(join(root, STATE, 'images')).toSorted()).toEqual([usedLater, usedBefore])
})
