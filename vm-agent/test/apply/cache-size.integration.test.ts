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

function mountDisk(folder: string): Disposable {
  mkdirSync(folder)
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=100m,mode=755', 'tmpfs', folder])
  return { [Symbol.dispose]: () => void execFileSync('umount', ['--lazy', folder]) }
}

test('a size that fits is used as it is, and another is lowered with a warning', { tags: ['slow'] }, async () => {
  const apply = (size: number) => applyTo(makeTree(MINIMAL), `${SQUID}cache_dir_size=${size}`, 'etc/squid/cernvm.conf')
  expect(await apply(10)).toEqual({ size: 10, warning: undefined })
  const { size, warning } = await apply(90_000_000)
  expect(warning).toContain(`${size} MB instead of 90000000 MB`)
})

describe('on a disk of 100 MB', { tags: ['namespaces', 'slow'] }, () => {
  test.each([
    ['etc/cvmfs/default.local', `${CVMFS}cache_size=20000`],
    ['etc/cvmfs/default.d/01-muster-cache.conf', CVMFS],
    ['etc/squid/cernvm.conf', SQUID],
  ])('%s follows the free space, but neither small changes nor its own files', async (file, text) => {
    const root = makeTree(MINIMAL)
    const disk = join(root, 'data')
    using _mounted = mountDisk(disk)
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

  test('two caches share it, also when one has filled, but not with a cache on another disk', async () => {
    const root = makeTree(MINIMAL)
    using _mounted = mountDisk(join(root, 'data'))
    const apply = (cvmfsFolder: string) => {
      const cvmfs = `[cvmfs]\ncache_dir=${cvmfsFolder}\n`
      const text = `[amiconfig]\nplugins=cvmfs squid\n${cvmfs}[squid]\ncache_dir=/data/squid\ncache_dir_size=60\n`
      return applyTo(root, text, 'etc/squid/cernvm.conf')
    }
    const shared = { size: 35, warning: expect.stringContaining('only 100 MB are free for 2 caches') }
    expect(await apply('/data/cvmfs')).toEqual(shared)
    expect(readTree(root, 'etc/cvmfs/default.d/01-muster-cache.conf')).toContain('CVMFS_QUOTA_LIMIT=35')
    mkdirSync(join(root, 'data/cvmfs'), { recursive: true })
    writeFileSync(join(root, 'data/cvmfs/objects'), Buffer.alloc(20 * 2 ** 20))
    expect(await apply('/data/cvmfs')).toEqual(shared)
    expect(await apply('/var/cache/cvmfs')).toEqual({ size: 60, warning: undefined })
  })
})
