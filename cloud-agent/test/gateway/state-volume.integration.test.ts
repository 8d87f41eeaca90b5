import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ON_VOLUME } from '../../src/gateway/layout.ts'
import { ensureFilesystem, findFolder } from '../../src/gateway/state-volume.ts'

const EMPTY_PARTITION_TABLE = [...new Uint8Array(510), 0x55, 0xaa]

/** Runs a module in a mount namespace of its own. */
function runWithOwnMounts(script: string) {
  return spawnSync('unshare', ['--mount', process.execPath, '--input-type=module', '--eval', script], {
    encoding: 'utf8',
  })
}

describe('the state volume', { tags: ['debugfs'] }, () => {
  function blankDevice(): string {
    const folder = mkdtempSync(join(tmpdir(), 'muster-state-volume-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, 'device'), Buffer.alloc(2 * 1024 ** 2))
    return join(folder, 'device')
  }

  test('is formatted if it is blank, and never again', async () => {
    const device = blankDevice()
    const uuid = await ensureFilesystem(device)
    expect(await ensureFilesystem(device)).toBe(uuid)
  })

  test.each([
    [
      'another filesystem',
      (device: string) => execFileSync('/sbin/mkfs.ext4', ['-q', '-L', 'thesis', device], { stdio: 'ignore' }),
    ],
    [
      'only a partition table',
      (device: string) => writeFileSync(device, Buffer.from(EMPTY_PARTITION_TABLE), { flag: 'r+' }),
    ],
    ['swap', (device: string) => execFileSync('/sbin/mkswap', [device], { stdio: 'ignore' })],
  ])('is refused and left unchanged if it holds %s', async (_, fill) => {
    const device = blankDevice()
    fill(device)
    const before = readFileSync(device)
    await expect(ensureFilesystem(device)).rejects.toThrow("data that is not a gateway's")
    expect(readFileSync(device).equals(before)).toBe(true)
  })

  test.for(['exit 1', 'echo I/O error; exit 2'])(
    'is not formatted if blkid fails: %s',
    { tags: ['namespaces'] },
    (failure) => {
      const device = blankDevice()
      writeFileSync(`${device}-blkid`, `#!/bin/sh\n${failure}`, { mode: 0o755 })
      const { stdout, stderr } = runWithOwnMounts(`
      import { execFileSync } from 'node:child_process'
      import { ensureFilesystem } from ${JSON.stringify(import.meta.resolve('../../src/gateway/state-volume.ts'))}
      execFileSync('mount', ['--bind', ${JSON.stringify(`${device}-blkid`)}, '/sbin/blkid'])
      await ensureFilesystem(${JSON.stringify(device)}).catch(({ message }) => console.log(message))`)
      expect(stdout, stderr).toContain("unknown data that is not a gateway's")
      expect(readFileSync(device).some((byte) => byte !== 0)).toBe(false)
    },
  )

  test('is found by its serial number, then by its label, then by its path if it is blank and has its size', {
    tags: ['namespaces'],
  }, () => {
    const { stdout, stderr } = runWithOwnMounts(`
      import { execFileSync } from 'node:child_process'
      import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
      import { findDevice } from ${JSON.stringify(import.meta.resolve('../../src/gateway/state-volume.ts'))}
      // Files stand in for the disks, so blockdev has to report a file's size.
      execFileSync('mount', ['-t', 'tmpfs', 'none', '/dev'])
      writeFileSync('/dev/null', '')
      writeFileSync('/dev/blockdev', '#!/bin/sh\\nstat -c %s "$2"', { mode: 0o755 })
      execFileSync('mount', ['--bind', '/dev/blockdev', '/sbin/blockdev'])
      for (const [name, sizeMiB] of Object.entries({ blank: 2, small: 1, large: 3, used: 2, linked: 2, partition: 1 }))
        writeFileSync('/dev/' + name, Buffer.alloc(sizeMiB * 2 ** 20))
      execFileSync('/sbin/mkswap', ['/dev/used'])
      mkdirSync('/dev/disk/by-id', { recursive: true })
      for (const [link, name] of Object.entries({ 'ata-other': 'used', 'scsi-v1-part1': 'partition', 'virtio-v1': 'linked' }))
        symlinkSync('/dev/' + name, '/dev/disk/by-id/' + link)
      const find = async (serial, name, waitedMs = 0) =>
        (await findDevice({ type: 'device', serial, path: '/dev/' + name }, 2 / 1024, waitedMs)) ?? 'none'
      console.log(await find('v1', 'blank'), await find('v2', 'blank'), await find('v2', 'blank', Infinity))
      for (const name of ['blank', 'small', 'large', 'used']) console.log(await find(undefined, name))
      // blkid searches only block devices. This one finds a gateway's filesystem by its label, and another by anything else.
      const search = 'case "$*" in --probe*) exit 2;; *=LABEL=muster-gateway) echo /dev/labeled;; *) echo /dev/used;; esac'
      writeFileSync('/dev/blkid', '#!/bin/sh\\n' + search, { mode: 0o755 })
      execFileSync('mount', ['--bind', '/dev/blkid', '/sbin/blkid'])
      console.log(await find('v1', 'blank'), await find('v2', 'blank', Infinity), await find(undefined, 'blank'))`)
    expect(stdout.split('\n'), stderr).toEqual([
      '/dev/linked none /dev/blank',
      '/dev/blank',
      'none',
      'none',
      'none',
      '/dev/linked /dev/labeled /dev/labeled',
      '',
    ])
  })

  test('is not formatted if it cannot be read', async () => {
    await expect(ensureFilesystem(`${blankDevice()}-missing`)).rejects.toThrow('dd failed')
  })
})

test('a backup is restored only onto a mounted volume without a gateway', { tags: ['namespaces'] }, () => {
  const script = `
    import { execFileSync } from 'node:child_process'
    import { mkdirSync, writeFileSync } from 'node:fs'
    import { restoreState } from ${JSON.stringify(import.meta.resolve('../../src/gateway/state-backup.ts'))}
    const restore = () => restoreState({ files: {} }).then(() => 'restored', () => 'refused').then(console.log)
    execFileSync('mount', ['-t', 'tmpfs', 'none', '${dirname(GATEWAY_STATE_FOLDER)}'])
    mkdirSync('${GATEWAY_STATE_FOLDER}')
    await restore()
    execFileSync('mount', ['-t', 'tmpfs', 'none', '${GATEWAY_STATE_FOLDER}'])
    await restore()
    writeFileSync('${ON_VOLUME.version}', '')
    await restore()`
  const { stdout, stderr } = runWithOwnMounts(script)
  expect(stdout.split('\n'), stderr).toEqual(['refused', 'restored', 'refused', ''])
})

test("a restore writes only a gateway's own files, and keeps none of an interrupted installation", {
  tags: ['namespaces'],
}, () => {
  const { stdout, stderr } = runWithOwnMounts(`
    import { execFileSync } from 'node:child_process'
    import { mkdirSync, readdirSync, statSync } from 'node:fs'
    import { gzipSync } from 'node:zlib'
    import { restoreState } from ${JSON.stringify(import.meta.resolve('../../src/gateway/state-backup.ts'))}
    execFileSync('mount', ['-t', 'tmpfs', 'none', '${dirname(GATEWAY_STATE_FOLDER)}'])
    mkdirSync('${GATEWAY_STATE_FOLDER}')
    execFileSync('mount', ['-t', 'tmpfs', 'none', '${GATEWAY_STATE_FOLDER}'])
    mkdirSync('${ON_VOLUME.agent}/leftover', { recursive: true })
    const [key, content] = ['${ON_VOLUME.agent}/mesh.key', gzipSync('content').toString('base64')]
    await restoreState({ files: { [key]: content, '${ON_VOLUME.agent}/planted': content } })
    console.log(readdirSync('${ON_VOLUME.agent}').join(), (statSync(key).mode & 0o777).toString(8))`)
  expect(stdout, stderr).toBe('mesh.key 600\n')
})

test("a folder on the instance's own disk is not taken for the state volume", async () => {
  expect([await findFolder('/'), await findFolder('/proc'), await findFolder('/proc/missing')]).toEqual([
    undefined,
    '/proc',
    undefined,
  ])
})

test('the state volume is really mounted, only once, and the rest of fstab is kept', { tags: ['namespaces'] }, () => {
  const volume = join(dirname(GATEWAY_STATE_FOLDER), 'volume')
  const rootEntry = 'LABEL=root / ext4 defaults 0 1'
  const script = `
    import { execFileSync } from 'node:child_process'
    import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
    import { mountStateVolume } from ${JSON.stringify(import.meta.resolve('../../src/gateway/state-volume.ts'))}
    const mount = (path) => mountStateVolume({ access: { type: 'folder', path }, sizeGiB: 1 })
    for (const folder of ['/etc', '${dirname(volume)}']) execFileSync('mount', ['-t', 'tmpfs', 'none', folder])
    mkdirSync('${volume}/state', { recursive: true })
    writeFileSync('/etc/fstab', '${rootEntry}\\nLABEL=old ${GATEWAY_STATE_FOLDER} ext4 nofail 0 2\\n')
    await mount('${volume}')
    await mount('${volume}/state')
    console.log(readFileSync('/etc/fstab', 'utf8') + readdirSync('${GATEWAY_STATE_FOLDER}'))
    // From here on, mount succeeds without mounting, as it does for a missing device with "nofail".
    execFileSync('umount', ['${GATEWAY_STATE_FOLDER}'])
    execFileSync('mount', ['--bind', '/bin/true', '/bin/mount'])
    await mount('${volume}').catch(({ message }) => console.log(message))`
  const { stdout, stderr } = runWithOwnMounts(script)
  expect(stdout.trimEnd().split('\n'), stderr).toEqual([
    rootEntry,
    `${volume} ${GATEWAY_STATE_FOLDER} none bind,nofail 0 0`,
    'state',
    `The state volume is not mounted on ${GATEWAY_STATE_FOLDER}`,
  ])
})
