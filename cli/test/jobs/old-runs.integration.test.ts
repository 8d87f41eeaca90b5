import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtempDisposable, readdir, symlink, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'
import { headScript } from '../../src/jobs/cluster/shell.ts'

test('only runs that were fetched long ago are deleted', async () => {
  await using home = await mkdtempDisposable(join(tmpdir(), 'muster runs-'))
  const index = join(home.path, 'muster-runs')
  const clean = () =>
    execFileSync('bash', { input: `${headScript()}\ndelete_old_runs`, env: { ...process.env, HOME: home.path } })
  clean()
  for (const [file, days] of Object.entries({ '1/fetched': 92, '2/fetched': 89, '3/end': 400, '../4/fetched': 92 })) {
    const time = new Date(Date.now() - days * DAY_MS)
    await mkdir(join(index, file, '..'), { recursive: true })
    await writeFile(join(index, file), '')
    await utimes(join(index, file), time, time)
  }
  await symlink(join(home.path, '4'), join(index, '4'))
  clean()
  expect(await readdir(index)).toEqual(['2', '3'])
  expect(existsSync(join(home.path, '4'))).toBe(false)
})

test('only uploads and data that no run has needed for long are deleted', async () => {
  await using home = await mkdtempDisposable(join(tmpdir(), 'muster runs-'))
  const input = `${headScript()}
    for name in old again; do prepare_upload $name; done
    for name in old again running; do find_data $name v-$name 0; mkdir v-$name; done
    cd "$index"; mkdir 1 2; echo v-running >1/data-versions; echo v-old >2/data-versions; touch 2/end
    find . -exec touch -d '92 days ago' {} +
    prepare_upload again; (find_data again v-again 0 >/dev/null)
    delete_old_uploads; echo .uploads/* .data/*`
  expect(execFileSync('bash', { input, env: { ...process.env, HOME: home.path }, encoding: 'utf8' })).toContain(
    '.uploads/again .data/again .data/running\n',
  )
})
