import { existsSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { openConnection } from '../../src/jobs/cluster/connection.ts'
import { fetchResults } from '../../src/jobs/results/fetch-results.ts'
import { createLaptop } from './laptop.ts'

const RUN = 'muster-runs/1'
const FILES = `${RUN}/tree/parent/files`
const SSH = `#!/bin/sh -e
while [ "$1" != lab ]; do shift; done
shift
cd
exec sh -c "$*"`
/** Like rsync on a disk that takes two names for one, it loses a result and succeeds. */
const RSYNC = `#!/bin/sh -e
/usr/bin/rsync "$@"
[ "$1" = --server ] || rm -rf "$LOST"`

function endJob(paths: readonly string[], links: Readonly<Record<string, string>> = {}) {
  const laptop = createLaptop()
  const { root, write } = laptop
  const batch = '#!/bin/sh'
  write({ 'bin/ssh': SSH, 'bin/rsync': RSYNC, 'bin/sbatch': batch, 'bin/squeue': batch }, 0o755)
  write({ [`${RUN}/manifest`]: '', [`${RUN}/job`]: '7', [`${RUN}/end`]: 'COMPLETED|0' })
  for (const path of paths) write({ [`${FILES}/${path}`]: path })
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, FILES, path))
  symlinkSync(join(root, FILES), join(root, RUN, 'files'))

  async function fetch(lost = '') {
    const childEnv = { HOME: root, USER: 'ada', PATH: `${root}/bin:/usr/bin:/bin`, LOST: lost }
    const deps = { ...laptop.deps, environment: { ...laptop.deps.environment, childEnv } }
    await using connection = await openConnection(deps, 'lab')
    return await fetchResults(deps, connection, { name: '1', job: '7', hasFiles: true }, true, {
      to: join(root, 'local'),
    })
  }
  return { ...laptop, fetch }
}

describe('with Linux and rsync', { tags: ['rsync'] }, () => {
  test.each([
    ['T.csv', 't.csv'],
    ['\u00e9.csv', 'e\u0301.csv'],
    ['Out/a.csv', 'out/a.csv'],
    ['Out', 'out/a.csv'],
  ])('the cluster keeps %s and %s until both have arrived', async (one, other) => {
    const { root, read, fetch } = endJob([one, other, 'plain.csv'])
    await expect(fetch(other)).rejects.toThrow(one)
    expect(read('local/plain.csv')).toBe('plain.csv')
    expect(existsSync(join(root, 'local', one))).toBe(false)
    await fetch()
    expect([read(`local/${one}`), read(`local/${other}`)]).toEqual([one, other])
    expect(existsSync(join(root, FILES))).toBe(false)
  })

  test.each(['a.csv', 'latest'])('it keeps %s if that is lost for another reason', async (lost) => {
    const { root, fetch } = endJob(['a.csv'], { latest: 'a.csv' })
    await expect(fetch(lost)).rejects.toThrow('1 file did not arrive')
    expect(readdirSync(join(root, FILES))).toContain(lost)
  })

  test('links that rsync drops as unsafe are not missed', async () => {
    const links = { up: '../x', root: '/etc', 'a/up': '../..', 'a/around': '../a/../a', 'a/back': '../a' }
    const { root, fetch } = endJob(['a/b\nc.csv'], links)
    await fetch()
    expect(existsSync(join(root, FILES))).toBe(false)
  })
})
