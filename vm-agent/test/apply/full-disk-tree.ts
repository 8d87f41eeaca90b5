import { lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Writes a few account files. Does not use the test runner, because it runs in a separate process. */
export function fillFiles(root: string): void {
  mkdirSync(join(root, 'etc/cernvm'), { recursive: true })
  mkdirSync(join(root, 'home'))
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/root:/bin/sh\n')
  writeFileSync(join(root, 'etc/shadow'), 'root:*:19000::::::\n')
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\n')
  writeFileSync(join(root, 'etc/cernvm/site.conf'), 'A=1\n')
}

/** Paths with mode and content. */
export function snapshotFiles(root: string, path = '/'): readonly string[] {
  const location = join(root, path)
  const stats = lstatSync(location)
  if (stats.isSymbolicLink()) return [`${path} -> ${readlinkSync(location)}`]
  if (!stats.isDirectory()) return [`${path} ${stats.mode} ${readFileSync(location, 'utf8')}`]
  return [
    `${path} ${stats.mode}`,
    ...readdirSync(location)
      .sort()
      .flatMap((name) => snapshotFiles(root, join(path, name))),
  ]
}
