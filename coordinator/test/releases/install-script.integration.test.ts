import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { sealChannel } from '@muster/protocol/release/channel.ts'
import { installCommand } from '@muster/protocol/release/installers.ts'
import { channelPath, filePath, type ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { expect, test } from 'vitest'
import { createReleaseFolder } from '../../src/releases/release-folder.ts'
import { createTestApp } from '../test-app.ts'
import { createTestReleases } from './test-releases.ts'

const cliNamed = (name: string) => `#!/bin/sh\necho "${name}: $1, $(cat "$(dirname "$0")/muster-cloud-agent" 2>&1)"\n`

async function start() {
  const dist = createTestReleases()
  const home = join(dist.folder, "Ada O'Hara")
  mkdirSync(join(home, 'package'), { recursive: true })
  writeFileSync(join(home, 'package/muster.js'), cliNamed('npm'), { mode: 0o755 })
  writeFileSync(join(home, 'package/muster-cloud-agent'), 'x64 gateway')
  const put = (name: string, arch: ReleaseFile['arch'], content: string | Buffer): ReleaseFile => ({
    name,
    os: 'linux',
    arch,
    bytes: content.length,
    sha256: dist.putFile(content),
  })
  const cloudAgent = put('muster-cloud-agent', 'x64', 'x64 gateway')
  const release = await dist.publish('stable', { x64: 'agent' })
  release.files.push(
    put('muster', 'x64', cliNamed('x64')),
    put('muster', 'arm64', cliNamed('arm64')),
    put('muster-cli.tgz', 'x64', execFileSync('tar', ['-cz', 'package'], { cwd: home })),
    cloudAgent,
  )
  writeFileSync(join(dist.folder, channelPath('stable')), await sealChannel(release, dist.signer))
  const { app, call } = await createTestApp({ releases: createReleaseFolder(dist.folder, []) })
  const origin = await app.listen({ host: '127.0.0.1', port: 0 })
  const env = { HOME: home, PATH: `${home}:${home}/.local/bin:/usr/bin:/bin` }
  const shell = async (command: string) => (await promisify(execFile)('sh', ['-c', command], { env })).stdout
  const installOn = (system: string, machine: string) => {
    writeFileSync(join(home, 'uname'), `#!/bin/sh\n[ $1 = -s ] && echo ${system} || echo ${machine}\n`, { mode: 0o755 })
    return shell(installCommand(origin, 'cli'))
  }
  return { call, home, shell, installOn, cloudAgentFile: join(dist.folder, filePath(cloudAgent.sha256)) }
}

test('each platform gets its CLI, which finds the cloud agent for gateways', { tags: ['curl'] }, async () => {
  const { installOn, shell } = await start()
  for (const [system, machine, build] of [
    ['Linux', 'x86_64', 'x64'],
    ['Darwin', 'arm64', 'npm'],
    ['Linux', 'aarch64', 'arm64'],
  ] as const) {
    expect(await installOn(system, machine)).toContain('muster login --server http://127.0.0.1:')
    expect(await shell('muster "a b"')).toBe(`${build}: a b, x64 gateway\n`)
  }
  await expect(installOn('Linux', 'riscv64')).rejects.toThrow('has no muster for riscv64')
})

test('one corrupt download leaves the whole earlier installation as it was', { tags: ['curl'] }, async () => {
  const { installOn, shell, home, cloudAgentFile } = await start()
  await installOn('Linux', 'x86_64')
  writeFileSync(cloudAgentFile, readFileSync(cloudAgentFile).reverse())
  await expect(installOn('Linux', 'aarch64')).rejects.toThrow('muster-cloud-agent does not match its SHA-256')
  expect(await shell('muster up')).toBe('x64: up, x64 gateway\n')
  expect(readdirSync(join(home, '.local/lib/muster'))).toEqual(['muster', 'muster-agent', 'muster-cloud-agent'])
})

test('shellcheck accepts every script', { tags: ['shellcheck'] }, async () => {
  const { call } = await start()
  for (const name of ['cli', 'agent', 'cloud-agent']) {
    const { text: input } = await call('GET', `/install/${name}.sh`)
    expect(spawnSync('shellcheck', ['--severity=warning', '-'], { input, encoding: 'utf8' })).toMatchObject({
      status: 0,
      stdout: '',
    })
  }
})
