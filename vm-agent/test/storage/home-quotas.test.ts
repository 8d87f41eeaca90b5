import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { enforceQuotas } from '../../src/storage/home-quotas.ts'

const HEADER =
  'User,BlockStatus,FileStatus,BlockUsed,BlockSoftLimit,BlockHardLimit,BlockGrace,FileUsed,FileSoftLimit,FileHardLimit,FileGrace'
const USERS = [2000, 2001, 2002, 2003].map((uid) => ({ uid, admin: uid === 2000 }))

test('quotas grow with the volume, except those that an administrator has changed or lifted', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-quotas-'))
  const limits = new Map<unknown, readonly string[]>()
  const enforce = (kib: number, state = 'on (enforced)') => {
    const space = { bytes: kib * 1024, inodes: 100 }
    return enforceQuotas(
      { mount: '/srv/home', space, users: USERS, file: join(folder.path, 'quotas') },
      async (argv) => {
        if (argv[0] === 'sh') return `user quota on /srv/home (/dev/vdb) is ${state}\n`
        if (argv[0] === 'setquota') limits.set(argv[2], argv.slice(3, 7))
        return [
          HEADER,
          ...Array.from(limits, ([uid, all]) => `#${uid},ok,ok,4,${all.slice(0, 2)},,1,${all.slice(2)},`),
        ].join('\n')
      },
    )
  }
  expect([await enforce(1000, 'on (accounting)'), await enforce(1000)]).toEqual([false, true])
  limits.set('2002', ['0', '7', '0', '0']).set('2003', ['0', '0', '0', '0'])
  await enforce(2000)
  expect(Array.from(limits.values(), (all) => all.join(' '))).toEqual([
    '0 1800 0 90',
    '0 1000 0 50',
    '0 7 0 0',
    '0 0 0 0',
  ])
})
