import type { MachineSetup } from '@muster/protocol/wire/clusters/machine-setup.ts'
import type { AttachedVolume } from '@muster/protocol/wire/clusters/volumes.ts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { until } from '../until.ts'
import { createLoopDisk } from './loop-disk.ts'
import { type StockMachine, startStockMachine } from './stock-machine.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 900_000 })

const LONG = { timeoutMs: 120_000 }
const NOTHING = '[amiconfig]\n'
const APPLIED = { outcome: 'applied', reasons: [] }
const USER_DATA =
  '#cloud-config\nlocale: C.UTF-8\nssh_authorized_keys: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl owner]\n'

describe('volumes and the home on a stock Debian', { tags: ['nspawn-machines'] }, () => {
  let [stock, folder, loop] = [undefined as unknown as StockMachine, '', '']
  const stack = new AsyncDisposableStack()
  beforeAll(async () => {
    const disk = stack.use(createLoopDisk())
    folder = disk.folder
    loop = disk.device
    stock = stack.use(
      await startStockMachine({ binds: { [loop]: loop, '/mnt/muster/shared': folder }, userData: USER_DATA }),
    )
  })
  afterAll(() => stack.disposeAsync())

  const apply = (parts: Partial<MachineSetup>, text = NOTHING) =>
    stock.applySetup(text, { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'north', ...parts })
  const volume = (parts: Partial<AttachedVolume>): AttachedVolume => ({
    ...{ name: 'data', id: 'muster-vol-aaaaaaaaaaaaaaaaaa', mount: '/srv/data', sizeGiB: 1, isNew: false },
    source: { type: 'device', serial: 'vol123' },
    ...parts,
  })
  const refusal = (reason: RegExp) => ({ outcome: 'partial', reasons: [expect.stringMatching(reason)] })
  const signature = async () => (await stock.run(`blkid --probe --output=export ${loop}`)).stdout

  test('only a device that is both new and blank is formatted', async () => {
    await stock.must(
      `mkdir -p /dev/disk/by-id /srv/data && ln -s ${loop} /dev/disk/by-id/virtio-vol123 && echo first >/srv/data/seed`,
    )
    expect(await apply({ volumes: [volume({})] })).toEqual(refusal(/has no filesystem, and only a new volume/))
    expect(await signature()).toBe('')

    await stock.must(`mkfs.ext4 -q ${loop}`)
    const foreign = await signature()
    expect(await apply({ volumes: [volume({ isNew: true })] })).toEqual(refusal(/is new, but not blank: it holds ext4/))
    expect(await signature()).toBe(foreign)

    await stock.must(`wipefs --all ${loop}`)
    expect(await apply({ volumes: [volume({ isNew: true })] })).toEqual(APPLIED)
    expect(await stock.must('findmnt --noheadings --output=SOURCE /srv/data; cat /srv/data/seed')).toBe(
      `${loop}\nfirst`,
    )
  })

  test('data survives an undo, a removal, and a volume that is still taken for new under another name', async () => {
    await apply({})
    await apply({ volumes: [volume({ isNew: true })] })
    await stock.must('echo results >/srv/data/file && muster-agent rollback && ! mountpoint /srv/data')
    await stock.must('rm /dev/disk/by-id/virtio-vol123')
    const volumes = [volume({ isNew: true, source: { type: 'device', path: '/dev/vdz' } })]
    expect(await apply({ volumes })).toEqual(APPLIED)
    expect(await apply({ volumes })).toEqual({ outcome: 'unchanged', reasons: [] })
    expect(await apply({})).toEqual(APPLIED)
    await stock.must('! mountpoint /srv/data && ! grep /srv/data /etc/fstab')
    expect(await apply({ volumes })).toEqual(APPLIED)
    expect(await stock.must('cat /srv/data/file')).toBe('results')
  })

  test('a volume with quotas is mounted on a machine that cannot load their module', async () => {
    await apply({})
    await stock.must(`tune2fs -O quota ${loop}`)
    expect(await apply({ volumes: [volume({})] })).toEqual(APPLIED)
    expect(await stock.must('cat /srv/data/file')).toBe('results')
  })

  test('a home on a volume keeps the keys of the default user, who is not shared', async () => {
    expect(await apply({ volumes: [volume({})], home: { type: 'volume', volume: 'data' } })).toEqual(APPLIED)
    expect(await stock.must('touch /home/mine && ls /srv/data/home')).toBe('mine')
    expect(await stock.must(`su debian -c 'cd && pwd && cat .ssh/authorized_keys'`)).toMatch(
      /^\/var\/home\/debian\n.* owner$/,
    )
    expect(await stock.must('stat --format=%a /scratch')).toBe('1777')
    expect(await apply({})).toEqual(APPLIED)
  })

  test('a folder of the cloud is mounted again after a reboot', async () => {
    const volumes = [volume({ source: { type: 'folder', path: '/mnt/muster/shared' } })]
    expect(await apply({ volumes })).toEqual(APPLIED)
    await stock.machine.shutDown()
    await stock.machine.start()
    const isThere = async () =>
      (await stock.run('test -e /srv/data/disk').catch(() => undefined))?.code === 0 || undefined
    await until('the folder', isThere, LONG)
    await stock.booted()
  })

  test('a home that something else mounts is waited for', async () => {
    const applying = apply({ home: { type: 'mounted' } })
    const problem = async () => (await stock.run('cat /run/muster-home/problem')).stdout || undefined
    expect(await until('the reason', problem, LONG)).toBe('nothing is mounted there\n')
    await stock.must('mount --bind /mnt/muster/shared /home')
    expect(await applying).toEqual(APPLIED)
    await stock.must('systemctl is-active muster-home && ! test -e /run/muster-home/problem')
  })
})
