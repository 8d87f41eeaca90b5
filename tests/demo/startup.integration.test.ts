import { execFileSync, spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openDataFolder } from '../../demo/folder.ts'
import { formatLastScreen } from '../../demo/last-screen.ts'
import { parseDemoOptions } from '../../demo/options.ts'
import { PROJECT_ROOT } from '../program.ts'

const DEMO = join(PROJECT_ROOT, 'demo')

test('an unknown option, and a data folder with other content, are usage errors', async () => {
  expect(() => parseDemoOptions(['--turbo'])).toThrow(expect.objectContaining({ code: 'usage' }))
  await expect(openDataFolder(PROJECT_ROOT)).rejects.toThrow('is not empty')
})

test('the last screen fits a small terminal', () => {
  const lines = formatLastScreen({
    outcome: 'Slurm ran both jobs, and the plot came back: examples/analysis/pendulum.png',
    link: `http://127.0.0.1:54321/${'0'.repeat(32)}`,
    account: { login: 'physicist', password: new Secret('abcd-abcd-abcd-abcd') },
    pin: 'WDJB-MJHT',
    hasSlurm: true,
    commands: '/var/tmp/muster-demo-abcdef/bin',
    coordinatorPid: 4_194_304,
  }).split('\n')
  expect(lines.length).toBeLessThan(24)
  expect(lines.filter((line) => line.length > 80)).toEqual([])
})

test("the demo's scripts pass ShellCheck", { tags: ['shellcheck'] }, () => {
  const { status, stdout } = spawnSync('shellcheck', globSync('**/*.sh', { cwd: DEMO }), {
    cwd: DEMO,
    encoding: 'utf8',
  })
  expect(status, stdout).toBe(0)
})

/** A mirror in a folder, whose packages have Slurm's names and one file. apt sees nothing else of this system. */
function createMirror({ version = '24.11.5-4', isTrusted = true } = {}) {
  const root = mkdtempSync(join(tmpdir(), 'muster-mirror-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const folder of ['package/DEBIAN', 'package/usr/sbin', 'etc']) mkdirSync(join(root, folder), { recursive: true })
  const describePackage = (name: string) =>
    `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: nobody\nDescription: none\n`
  writeFileSync(join(root, 'package/DEBIAN/control'), describePackage('slurmd'))
  writeFileSync(join(root, 'package/usr/sbin/slurmd-wlm'), '')
  execFileSync('dpkg-deb', ['--build', '--root-owner-group', 'package', 'built.deb'], { cwd: root })
  const content = readFileSync(join(root, 'built.deb'))
  const names = 'slurmctld slurmd slurm-client slurm-wlm-basic-plugins munge libnss-wrapper python3 rsync'.split(' ')
  const index = names.map((name) => {
    // apt fetches files with the same checksum only once.
    const own = name === 'slurmd' ? content : Buffer.concat([content, Buffer.from(name)])
    writeFileSync(join(root, `${name}.deb`), own)
    return `${describePackage(name)}Filename: ${name}.deb\nSize: ${own.length}\nSHA256: ${hash('sha256', own)}\n`
  })
  writeFileSync(join(root, 'Packages'), index.join('\n'))
  writeFileSync(join(root, 'etc/sources.list'), `deb ${isTrusted ? '[trusted=yes]' : ''} copy:${encodeURI(root)} ./\n`)
  writeFileSync(join(root, 'config'), `Dir::Etc "${root}/etc"; Dir::State::status "/dev/null";\n`)
  const target = join(root, 'my cache/slurm')
  const fetchPackages = (PATH = '/usr/bin:/bin') => {
    const env = { PATH, APT_CONFIG: join(root, 'config') }
    return spawnSync('/bin/sh', [join(DEMO, 'slurm/fetch-packages.sh'), target], { env, encoding: 'utf8' })
  }
  return { file: join(root, 'slurmd.deb'), content, target, fetchPackages }
}

describe("Slurm's download", { tags: ['apt', 'dpkg-deb'] }, () => {
  test.each([
    ['altered', (content: Buffer) => Buffer.from(content).fill(0, 100, 110), 'damaged or altered'],
    ['cut off', (content: Buffer) => content.subarray(0, 100), 'damaged or altered'],
    ['blocked', () => undefined, 'could not be downloaded'],
  ])('unpacks nothing if a package is %s, and works the next time', (_, damage, message) => {
    const { file, content, target, fetchPackages } = createMirror()
    const damaged = damage(content)
    if (damaged === undefined) rmSync(file)
    else writeFileSync(file, damaged)
    expect(fetchPackages()).toMatchObject({ status: 1, stdout: expect.stringContaining(message) })
    expect(existsSync(target)).toBe(false)
    writeFileSync(file, content)
    expect(fetchPackages()).toMatchObject({ status: 0 })
    expect(existsSync(join(target, 'usr/sbin/slurmd'))).toBe(true)
  })

  test('refuses an unsigned mirror, an old Slurm, and a system without apt', () => {
    expect(createMirror({ isTrusted: false }).fetchPackages().stdout).toContain('no mirror')
    expect(createMirror({ version: '21.08.5-2' }).fetchPackages().stdout).toContain('21.08.5 is too old')
    expect(createMirror().fetchPackages('/nonexistent').stdout).toContain('has no apt')
  })
})
