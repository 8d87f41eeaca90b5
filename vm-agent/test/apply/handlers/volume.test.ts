import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, test } from 'vitest'
import { volumeUuid } from '../../../src/apply/filesystem/volume-uuid.ts'
import type { ResourceOf } from '../../../src/apply/handlers/handler.ts'
import { volumeHandler } from '../../../src/apply/handlers/volume.ts'
import type { TargetMachine } from '../../../src/apply/machine.ts'
import { depsFor, ORIGIN, openMachine } from '../apply-fixture.ts'
import { fillTree, MINIMAL, makeTree, readTree } from '../tree-fixture.ts'

type Volume = ResourceOf<'volume'>

const GIB = 2 ** 30
const VOLUME: Volume = {
  ...{ kind: 'volume', origin: ORIGIN, id: 'muster-vol-aaaaaaaaaaaaaaaaaa', name: 'home', path: '/srv/home' },
  ...{ sizeGiB: 10, isNew: true, source: { type: 'device', serial: 'serial-1' } },
}
const BY_PATH = { source: { type: 'device', path: '/dev/vdb' } } as const
const filesystem = (uuid: string) => `USAGE=filesystem\nTYPE=ext4\nUUID=${uuid}`
const OWN_FILESYSTEM = filesystem(volumeUuid(VOLUME.id))

/** A block device. `signature` is what blkid prints for it. */
interface Disk {
  signature?: string
  readonly bytes?: number
  readonly isUnreadable?: boolean
  /** blkid's exit code if it prints no signature. @default 2 */
  readonly probeCode?: number
  /** What it prints then. */
  readonly probeError?: string
}

interface Machine {
  /** By device. */
  readonly disks: Readonly<Record<string, Disk>>
  /** The links in /dev/disk/by-id, and their devices. */
  readonly links?: Readonly<Record<string, string>>
  readonly isPreview?: boolean
  /** The mount that contains a shared folder. */
  readonly mountOfFolder?: string
  /** What the volume's mount point holds beforehand. */
  readonly content?: 'files' | 'another filesystem' | 'the volume'
  readonly fstab?: string
  /** The exit codes and outputs of tools that behave differently. */
  readonly responses?: Readonly<Record<string, readonly [number, string?]>>
}

/** Applies a volume on a machine whose disk tools are simulated. */
async function apply(
  change: Partial<Volume>,
  {
    disks,
    links = { 'virtio-serial-1': '/dev/vdb' },
    isPreview = false,
    mountOfFolder = '/',
    content,
    fstab,
    responses,
  }: Machine,
) {
  const files = Object.entries(links).map(([name, device]) => [`dev/disk/by-id/${name}`, { link: device }])
  const root = makeTree({ ...MINIMAL, ...Object.fromEntries(files), 'usr/bin/mount': { text: '', mode: 0o755 } })
  if (content === 'files') fillTree(root, { 'srv/home/notes': 'mine' })
  if (fstab !== undefined) fillTree(root, { 'etc/fstab': fstab, 'srv/home': { directory: 0o755 } })
  let elapsedMs = 0
  const clock: Clock = {
    ...systemClock,
    monotonic: () => elapsedMs,
    async sleep(ms) {
      elapsedMs += ms
    },
  }
  const formatted: string[] = []
  let copied: string | undefined
  let isMounted = content === 'the volume'
  const commands: string[] = []
  const tools: Readonly<
    Record<string, (disk: Disk | undefined, args: readonly string[]) => readonly [number, string?]>
  > = {
    blockdev: (disk) => (disk === undefined ? [1] : [0, `${disk.bytes ?? 10 * GIB}`]),
    dd: (disk) => [disk === undefined || disk.isUnreadable ? 1 : 0],
    blkid(disk, args) {
      if (args.includes('--probe'))
        return disk?.signature === undefined ? [disk?.probeCode ?? 2, disk?.probeError ?? ''] : [0, disk.signature]
      const found = Object.keys(disks).find((device) => disks[device]?.signature === OWN_FILESYSTEM)
      return found === undefined ? [2] : [0, found]
    },
    'mkfs.ext4'(disk, args) {
      formatted.push(args.at(-1) ?? '')
      if (args.includes('-d')) copied = args[args.indexOf('-d') + 1]
      Object.assign(disk ?? {}, { signature: OWN_FILESYSTEM })
      return [0]
    },
    mount() {
      isMounted = true
      return [0]
    },
    findmnt(_, args) {
      if (args.includes('--target')) return [0, mountOfFolder]
      return [(content === 'another filesystem' ? !args.includes('--source') : isMounted) ? 0 : 1]
    },
  }
  const { machine: asRoot } = await openMachine(depsFor(root, { clock }), { isLive: true, isRoot: true })
  const machine: TargetMachine = {
    ...asRoot,
    // An ordinary user cannot give files to root.
    change: (mutations) => asRoot.change(mutations.map((one) => ('owner' in one ? { ...one, owner: undefined } : one))),
    isPreview,
    async runTool({ argv: [name, ...args] }) {
      const disk = args.map((arg) => disks[arg.replace(/^if=/, '')]).find(Boolean)
      commands.push([name, ...args].join(' '))
      const usual = tools[name]?.(disk, args)
      const [exitCode, text = ''] = responses?.[name] ?? usual ?? [0]
      return {
        exitCode,
        output: Buffer.from(text),
        outputBytes: text.length,
        durationMs: 0,
        isTimedOut: false,
        startError: undefined,
      }
    },
  }
  const finding = await volumeHandler.inspect({ ...VOLUME, ...change }, machine)
  const performed = await finding.perform?.(machine)
  const problem = [...(finding.notDone ?? []), ...(performed?.notDone ?? [])].map(({ reason }) => reason).join()
  const { action, notes } = finding
  return { action, notes, commands, formatted, copied, isMounted, problem, fstab: () => readTree(root, 'etc/fstab') }
}

const UNTOUCHED = { formatted: [], isMounted: false }

test('a new, blank volume is formatted once and mounted, but not in a preview', async () => {
  const disks = { '/dev/vdb': {} }
  expect((await apply({}, { disks, isPreview: true })).formatted).toEqual([])
  expect(await apply({}, { disks })).toMatchObject({ formatted: ['/dev/vdb'], isMounted: true, problem: '' })
  expect(await apply({}, { disks })).toMatchObject({ formatted: [], isMounted: true, problem: '' })
})

test('a new volume starts with the files that its mount would hide', async () => {
  expect((await apply({}, { disks: { '/dev/vdb': {} }, content: 'files' })).copied).toBe('/srv/home')
})

test('a volume does not count as mounted while another filesystem is in its place', async () => {
  const disks = { '/dev/vdb': { signature: OWN_FILESYSTEM } }
  const fstab = (await apply({}, { disks })).fstab()
  expect((await apply({}, { disks, fstab, content: 'another filesystem' })).problem).toContain('another filesystem')
})

test('an old volume is mounted with whatever filesystem it has', async () => {
  const { fstab, ...outcome } = await apply(
    { isNew: false },
    { disks: { '/dev/vdb': { signature: filesystem('made-by-hand') } } },
  )
  expect(outcome).toMatchObject({ formatted: [], isMounted: true, problem: '' })
  expect(fstab()).toContain('UUID=made-by-hand')
})

test.each<[string, boolean, Disk, string]>([
  ['an old volume without a signature', false, {}, 'only a new volume is formatted'],
  [
    'an old volume that is encrypted',
    false,
    { signature: 'USAGE=crypto\nTYPE=crypto_LUKS\nUUID=luks' },
    'holds crypto_LUKS data',
  ],
  ['a new volume with a filesystem of its own', true, { signature: filesystem('other') }, 'is new, but not blank'],
  ['a new volume with a partition table', true, { signature: 'PTTYPE=gpt' }, 'holds gpt data'],
  ['a new volume with conflicting signatures', true, { probeCode: 8 }, 'holds unknown data'],
  ['a new volume that cannot be read', true, { isUnreadable: true }, 'appear'],
  ['a new volume without a size', true, { bytes: 0 }, 'appear'],
])('%s is neither formatted nor mounted', async (_, isNew, disk, reason) => {
  expect(await apply({ isNew }, { disks: { '/dev/vdb': disk } })).toMatchObject({
    ...UNTOUCHED,
    problem: expect.stringContaining(reason),
  })
})

describe('which disk is the volume', () => {
  test('the whole disk with its serial number, whatever the cloud says of its path', async () => {
    const links = { 'a-serial-1-part1': '/dev/vdc1', 'a-serial-2': '/dev/vdb', 'b-serial-1': '/dev/vdc' }
    const disks = { '/dev/vdb': {}, '/dev/vdc': {}, '/dev/vdc1': {} }
    expect((await apply({ source: { ...BY_PATH.source, serial: 'serial-1' } }, { disks, links })).formatted).toEqual([
      '/dev/vdc',
    ])
  })

  test('else the disk with its filesystem, so that a renamed device is not formatted again', async () => {
    const disks = { '/dev/vdb': {}, '/dev/vdc': { signature: OWN_FILESYSTEM } }
    expect(await apply(BY_PATH, { disks, links: {} })).toMatchObject({ formatted: [], isMounted: true })
  })

  test("else the disk at the cloud's path, if that looks like a new volume", async () => {
    const at = (disk: Disk, change: Partial<Volume> = {}) =>
      apply({ ...BY_PATH, ...change }, { disks: { '/dev/vdb': disk }, links: { other: '/dev/vda' } })
    expect((await at({})).formatted).toEqual(['/dev/vdb'])
    const notFound = { ...UNTOUCHED, problem: expect.stringContaining('appear') }
    expect(await at({ bytes: GIB })).toMatchObject(notFound)
    expect(await at({ signature: filesystem('other') })).toMatchObject(notFound)
    expect(await at({}, { isNew: false })).toMatchObject(notFound)
  })

  test('but only after udev has had time to show the serial number', async () => {
    const withSerial = { source: { ...BY_PATH.source, serial: 'serial-1' } }
    const machine = { disks: { '/dev/vdb': {} }, links: {} }
    expect(await apply(withSerial, { ...machine, isPreview: true })).toMatchObject({ notes: ['has not appeared yet'] })
    expect((await apply(withSerial, machine)).formatted).toEqual(['/dev/vdb'])
  })
})

test("a shared folder is used only once the cloud has mounted it, because it would be on the machine's own disk", async () => {
  const source = { type: 'folder', path: '/mnt/volume' } as const
  expect(await apply({ source }, { disks: {} })).toMatchObject({
    isMounted: false,
    problem: expect.stringContaining('appear'),
  })
  expect(await apply({ source }, { disks: {}, mountOfFolder: source.path })).toMatchObject({
    isMounted: true,
    problem: '',
  })
})

test('a device is not taken for blank if blkid reports an error', async () => {
  const disks = { '/dev/vdb': { probeError: 'error: /dev/vdb: Input/output error' } }
  expect(await apply({}, { disks })).toMatchObject(UNTOUCHED)
})

test('a shared folder that does not exist is not used', async () => {
  const outcome = await apply(
    { source: { type: 'folder', path: '/mnt/volume' } },
    { disks: {}, responses: { findmnt: [1] } },
  )
  expect(outcome).toMatchObject({ isMounted: false, problem: expect.stringContaining('appear') })
})

test('a filesystem that mkfs has not finished is not mounted', async () => {
  const outcome = await apply({}, { disks: { '/dev/vdb': {} }, responses: { 'mkfs.ext4': [1] } })
  expect(outcome).toMatchObject({ isMounted: false, problem: expect.stringContaining('could not be formatted') })
})

test('a new volume gets no files of another filesystem', async () => {
  const outcome = await apply({}, { disks: { '/dev/vdb': {} }, fstab: '', content: 'another filesystem' })
  expect(outcome).toMatchObject({ formatted: ['/dev/vdb'], copied: undefined })
})

test('a volume is up to date only if it is both mounted and in fstab', async () => {
  const disks = { '/dev/vdb': { signature: OWN_FILESYSTEM } }
  const fstab = (await apply({}, { disks, fstab: '', content: 'the volume' })).fstab()
  expect(fstab).toContain(volumeUuid(VOLUME.id))
  expect((await apply({}, { disks, fstab, content: 'the volume' })).action).toBe('none')
  expect((await apply({}, { disks, fstab, content: 'another filesystem' })).action).toBe('update')
})

describe('quotas', () => {
  test.each([
    [true, 0, true],
    [true, 1, false],
    [false, 0, false],
  ])('that are requested: %s, if modprobe exits with %i, are turned on: %s', async (hasQuotas, exitCode, areOn) => {
    const { commands } = await apply({ hasQuotas }, { disks: { '/dev/vdb': {} }, responses: { modprobe: [exitCode] } })
    expect(commands.some((command) => command.includes('-O quota'))).toBe(areOn)
  })

  test.each([
    ['are turned off if the kernel has none', OWN_FILESYSTEM, 1, false, ['tune2fs -O ^quota /dev/vdb']],
    ['stay if the kernel has them', OWN_FILESYSTEM, 0, false, []],
    ['stay on a filesystem that Muster has not made', filesystem('made-by-hand'), 1, false, []],
    ['stay in a preview', OWN_FILESYSTEM, 1, true, []],
  ])('%s', async (_, signature, exitCode, isPreview, changes) => {
    const responses = { modprobe: [exitCode], dumpe2fs: [0, 'Filesystem features: extent quota'] } as const
    const { commands } = await apply({ isNew: false }, { disks: { '/dev/vdb': { signature } }, isPreview, responses })
    expect(commands.filter((command) => command.startsWith('tune2fs'))).toEqual(changes)
  })
})

test.each([true, false])('a filesystem is resized, except in a preview: %s', async (isPreview) => {
  const disks = { '/dev/vdb': { signature: OWN_FILESYSTEM } }
  const responses = { dumpe2fs: [0, 'Block count: 1000\nBlock size: 4096'] } as const
  const { commands } = await apply({}, { disks, responses, isPreview, content: 'the volume' })
  expect(commands.some((command) => command.startsWith('resize2fs'))).toBe(!isPreview)
})
