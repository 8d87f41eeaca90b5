import { existsSync, globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { writeFiles } from '../trees/debootstrap.ts'
import { withoutServices } from './without-services.ts'

const UNITS = 'etc/systemd/system/multi-user.target.wants'

test('even a failed installation leaves only the earlier services enabled', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-services-'))
  const root = folder.path
  const policy = join(root, 'usr/sbin/policy-rc.d')
  const enable = (name: string) =>
    writeFiles(root, { [`usr/sbin/${name}`]: '', [`${UNITS}/${name}.service`]: '', [`etc/rc2.d/S01${name}`]: '' })
  enable('cron')

  const installation = withoutServices(root, async () => {
    expect(readFileSync(policy, 'utf8')).toContain('exit 101')
    enable('ssh')
    throw new Error('dpkg failed')
  })

  await expect(installation).rejects.toThrow('dpkg failed')
  expect(globSync([`${UNITS}/*`, 'etc/rc2.d/*'], { cwd: root }).toSorted()).toEqual([
    'etc/rc2.d/K01ssh',
    'etc/rc2.d/S01cron',
    `${UNITS}/cron.service`,
  ])
  expect(existsSync(policy)).toBe(false)
})
