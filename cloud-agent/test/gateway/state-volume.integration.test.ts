import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { GATEWAY_STATE_FOLDER } from '@muster/clouds/cloud/gateway-setup.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ON_VOLUME } from '../../src/gateway/layout.ts'
import { ensureFilesystem } from '../../src/gateway/state-volume.ts'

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
    ['swap', (device: string) => execFileSync('/sbin/mkswap', [device], { stdio: 'ignore' })],
  ])('is refused and left unchanged if it holds %s', async (_, fill) => {
    const device = blankDevice()
    fill(device)
    const before = readFileSync(device)
    await expect(ensureFilesystem(device)).rejects.toThrow("data that is not a gateway's")
    expect(readFileSync(device).equals(before)).toBe(true)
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
  const { stdout, stderr } = spawnSync(
    'unshare',
    ['--mount', process.execPath, '--input-type=module', '--eval', script],
    { encoding: 'utf8' },
  )
  expect(stdout.split('\n'), stderr).toEqual(['refused', 'restored', 'refused', ''])
})
