import { mkdirSync, readlinkSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openConnection } from '../src/cluster/connection.ts'
import { upload } from '../src/cluster/transfer.ts'
import { createLaptop } from './laptop.ts'

/** Like Apple's openrsync, it calls stat(2) on each entry of --files-from. */
const APPLE_RSYNC = `#!/bin/sh -e
cat >"$HOME/list"
xargs -0 stat -L <"$HOME/list" >/dev/null
exec /usr/bin/rsync "$@" <"$HOME/list"`
const SSH = `#!/bin/sh -e
while [ "$1" != lab ]; do shift; done
shift
cd "$HOME/cluster"
HOME=$PWD PATH=/usr/bin:/bin exec sh -c "$*"`

test("links that lead nowhere arrive with Apple's rsync", { tags: ['rsync', 'python3'] }, async () => {
  const laptop = createLaptop()
  const { root } = laptop
  const folder = join(root, 'local')
  laptop.write({ 'bin/rsync': APPLE_RSYNC, 'bin/ssh': SSH }, 0o755)
  laptop.write({ 'local/input': 'x'.repeat(1e6), 'cluster/muster-runs/copy/upload/data/earlier': '' })
  mkdirSync(join(folder, 'a b'))
  const links = { 'a b/.#notes': '-ada@laptop.42', data: '/only/on the/cluster', loop: 'loop', sound: 'input' }
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(folder, path))
  const childEnv = { HOME: root, PATH: `${root}/bin:/usr/bin:/bin` }
  const deps = { ...laptop.deps, environment: { ...laptop.deps.environment, childEnv } }
  await using connection = await openConnection(deps, 'lab')
  await upload(deps, connection, {
    id: 'project',
    folder,
    files: await laptop.upload(),
    store: 'muster-runs',
    target: 'copy',
  })
  for (const [path, target] of Object.entries(links))
    expect(readlinkSync(join(root, 'cluster/muster-runs/copy/upload', path))).toBe(target)
  expect(laptop.read('cluster/muster-runs/copy/upload/sound')).toHaveLength(1e6)
})

test.each(['a b', 'long'.repeat(25)])('one login is shared although TMPDIR ends in %j', async (name) => {
  const { root, deps, write, read } = createLaptop()
  write({ 'bin/ssh': '#!/bin/sh\necho "$@" >"$HOME/arguments"', [`${name}/other`]: '' }, 0o755)
  vi.stubEnv('TMPDIR', join(root, name))
  onTestFinished(() => void vi.unstubAllEnvs())
  const childEnv = { HOME: root, PATH: `${root}/bin` }
  await using connection = await openConnection({ ...deps, environment: { ...deps.environment, childEnv } }, 'lab')
  await connection.execute('true', {})
  expect(read('arguments')).toMatch(/ControlPath=\S{1,86} -o/)
})
