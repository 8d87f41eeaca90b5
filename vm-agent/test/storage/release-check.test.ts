import { join } from 'node:path'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { createReleaseCheck } from '../../src/storage/release-check.ts'
import { hasBindMounts, isVolumeInUse } from '../../src/storage/volume-use.ts'
import { runInNamespaces } from '../run-in-namespaces.ts'

test.each(['configured', 'partial'])(
  'a removed volume is released once the apply is %s and nothing uses it, for that assignment only',
  async (phase) => {
    const clock = createVirtualClock()
    const assign = () => ({ setup: { removedVolumes: [{ id: 'a' }, { id: 'b' }] } })
    const record = { assignment: assign(), outcome: { phase: 'begun' } }
    const used = new Set(['b'])
    const deps = { clock, changed: createNotifier(), record: () => record }
    const { service, released } = createReleaseCheck({ ...deps, isInUse: async ({ id }) => used.has(id) })
    const stopper = new AbortController()
    const ended = service.run({ signal: stopper.signal, ready: () => undefined })
    const releasedLater = () => clock.advance(10_000).then(released)
    expect(await releasedLater()).toEqual([])
    record.outcome.phase = phase
    expect(await releasedLater()).toEqual(['a'])
    used.clear()
    expect(await releasedLater()).toEqual(['a', 'b'])
    record.assignment = assign()
    expect(released()).toEqual([])
    stopper.abort()
    await ended
  },
)

test.each([
  ['8:1 /pool/vol /srv/data', true],
  ['8:1 /pool/vol/home /home', true],
  ['8:1 /pool/volume-2 /srv/other', false],
  ['8:2 /pool/vol /srv/other', false],
])('with the mount %s, a folder volume is in use: %s', (mount, isUsed) => {
  const lines = ['8:1 /pool/machine /', '8:1 /pool/vol /mnt/muster/v', mount].map(
    (one) => `36 35 ${one} rw - ext4 /dev/sda rw\n`,
  )
  expect(hasBindMounts(lines.join(''), '/mnt/muster/v')).toBe(isUsed)
})

test('a device that cannot be opened exclusively is in use, and one that is gone is not', async () => {
  const paths = ['/dev/null/unopenable', '/dev/null', '/dev/gone']
  const uses = paths.map((path) => isVolumeInUse({ id: 'volume', source: { type: 'device', path } }))
  expect(await Promise.all(uses)).toEqual([true, false, false])
})

test('a disk is known by its serial number, and a folder counts as used if in doubt', {
  tags: ['root', 'namespaces'],
}, async () => {
  expect(await runInNamespaces(join(import.meta.dirname, 'volume-use-entry.ts'))).toEqual([
    'busy, at the path of a free disk',
    'a folder whose mounts are unknown',
  ])
})
