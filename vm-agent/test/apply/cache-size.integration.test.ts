import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { applyText, depsFor } from './apply-fixture.ts'
import { MINIMAL, makeTree, readTree } from './tree-fixture.ts'

const CVMFS = '[amiconfig]\nplugins=cvmfs\n[cvmfs]\ncache_dir=/data/cache\n'
const SQUID = '[amiconfig]\nplugins=squid\n[squid]\ncache_dir=/data/cache\n'

async function applyTo(root: string, text: string, file: string) {
  const { warnings } = await applyText(depsFor(root), text)
  return {
    size: Number(/(?:LIMIT=|ufs \S+ )(\d+)/.exec(readTree(root, file))?.[1]),
    warning: warnings.find(({ code }) => code === 'cache-reduced')?.message,
  }
}

test('a size that fits is used as it is, and another is lowered with a warning', async () => {
  const apply = (size: number) => applyTo(makeTree(MINIMAL), `${SQUID}cache_dir_size=${size}`, 'etc/squid/cernvm.conf')
  expect(await apply(10)).toEqual({ size: 10, warning: undefined })
  const { size, warning } = await apply(90_000_000)
  expect(warning).toContain(`${size} MB instead of 90000000 MB`)
})

describe.runIf(process.getuid?.() === 0)('on a disk of 100 MB', () => {
  test.each([
    ['etc/cvmfs/default.local', `${CVMFS}cache_size=20000`],
    ['etc/cvmfs/default.d/01-muster-cache.conf', CVMFS],
    ['etc/squid/cernvm.conf', SQUID],
  ])('%s follows the free space, but neither small changes nor its own files', async (file, text) => {
    const root = makeTree(MINIMAL)
    const disk = join(root, 'data')
    mkdirSync(disk)
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=100m,mode=755', 'tmpfs', disk])
    using _mounted = { [Symbol.dispose]: () => void execFileSync('umount', ['--lazy', disk]) }
    const sizeWith = async (path: string, sizeMB: number) => {
      writeFileSync(join(disk, path), Buffer.alloc(sizeMB * 2 ** 20))
      return (await applyTo(root, text, file)).size
    }
    expect(await sizeWith('other', 0)).toBe(70)
    mkdirSync(join(disk, 'cache'), { recursive: true })
    expect(await sizeWith('cache/objects', 40)).toBe(70)
    expect(await sizeWith('other', 5)).toBe(70)
    expect(await sizeWith('other', 50)).toBe(35)
    expect(await sizeWith('other', 0)).toBe(70)
  })
})
