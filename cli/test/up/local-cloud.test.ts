import { totalQuota } from '@muster/clouds/drivers/local/sizes.ts'
import { expect, test } from 'vitest'
import { readEnvironment } from '../../src/environment.ts'
import { nameAccounts } from '../../src/up/accounts.ts'
import { defaultWorkers, requireLinux } from '../../src/up/local-cloud.ts'

test.each([
  [{ cpus: 4, memoryMiB: 7600 }, {}, 1],
  [{ cpus: 2, memoryMiB: 15_600 }, {}, 2],
  [{ cpus: 8, memoryMiB: 15_600 }, {}, 4],
  [{ cpus: 8, memoryMiB: 15_600 }, { cpus: 4 }, 2],
  [{ cpus: 8, memoryMiB: 15_600 }, { memory: 8192 }, 1],
])('a computer with %j and the flags %j gets %i workers', (computer, flags, count) => {
  expect(defaultWorkers(totalQuota(computer, { cpus: undefined, memory_gib: undefined }), flags).maxWorkers).toBe(count)
})

test('no cloud account takes the name of this computer', () => {
  const local = { name: 'local', source: '/var/lib/incus/unix.socket', settings: {} }
  expect(nameAccounts([{ driver: 'incus', title: 'Incus', local }])).toMatchObject([{ cloud: 'incus' }])
})

test('macOS is refused, and WSL is not', () => {
  const environment = readEnvironment({}, { home: '/home/ada', hostname: 'laptop' })
  expect(() => requireLinux({ environment: { ...environment, platform: 'macos' } })).toThrow('needs Linux')
  expect(() => requireLinux({ environment: { ...environment, platform: 'wsl' } })).not.toThrow()
})
