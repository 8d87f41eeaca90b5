import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { createLaptop } from './laptop.ts'

test('a name that is not UTF-8 is refused unless it is ignored', { tags: ['linux'] }, async () => {
  const { root, write, upload } = createLaptop()
  writeFileSync(Buffer.concat([Buffer.from(`${root}/local/`), Buffer.from('café.bin', 'latin1')]), '')
  await expect(upload()).rejects.toThrow(/caf.*bin, because its name is not valid UTF-8/)
  write({ 'local/.musterignore': 'caf*.bin' })
  expect([...(await upload()).stamps.keys()]).toEqual(['.musterignore'])
})
