import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { architectureOf, HOST, runExecutable } from '@muster/packaging/architecture.ts'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { writeDelta } from '@muster/packaging/executable.ts'
import { decodeDelta } from '@muster/runtime/files/executable-delta.ts'
import { restoreExecutable } from '@muster/runtime/workstation/node-package.ts'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'

const folder = mkdtempSync(join(tmpdir(), 'muster-platforms-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** Runs a script of the checkout that takes this system for macOS. */
function startOnMac(script: string, args: readonly string[], env = {}) {
  const disguise = "data:text/javascript,Object.defineProperty(process, 'platform', { value: 'darwin' })"
  return startProgram(process.execPath, ['--import', disguise, join(PROJECT_ROOT, script), ...args], { env })
}

function expectWorkingAgent(agent: string): void {
  const root = mkdtempSync(join(folder, 'tree-'))
  mkdirSync(join(root, 'etc'))
  writeFileSync(join(root, 'etc/os-release'), 'ID=debian\n')
  writeFileSync(`${root}.context`, '[amiconfig]\nplugins = hostname\n[hostname]\nhostname = applied\n')
  runExecutable(agent, ['install', '--root', root])
  const installed = join(root, 'usr/lib/muster/muster-agent')
  runExecutable(installed, ['verify', '--root', root])
  runExecutable(installed, ['apply', '--root', root, `${root}.context`])
  expect(readFileSync(join(root, 'etc/hostname'), 'utf8')).toBe('applied\n')
}

test('the arm64 agent, restored from its delta, applies a context', {
  tags: ['qemu-aarch64', 'arm64-libraries'],
}, async () => {
  const delta = await writeDelta((await cachedBuild({ architecture: 'arm64' })).file, folder)
  const agent = join(folder, 'arm64/muster-agent')
  await restoreExecutable(decodeDelta(readFileSync(delta)), agent, {})
  expect(architectureOf(agent)).toBe('arm64')
  expectWorkingAgent(agent)
})

test('a checkout on macOS builds a working agent for Linux, without any tool of the system', async () => {
  const env = {
    PATH: folder,
    ESBUILD_BINARY_PATH: join(PROJECT_ROOT, `node_modules/@esbuild/linux-${HOST}/bin/esbuild`),
  }
  // Only for `startProgram`.
  symlinkSync('/usr/bin/setpriv', join(folder, 'setpriv'))
  const printed = await outputOf(startOnMac('packaging/src/print-program.ts', ['muster-agent', HOST], env))
  expectWorkingAgent(printed.trim())
})

test('on macOS, npm start serves the pages, and names what needs Linux', async () => {
  const demo = startOnMac('demo/start.ts', [])
  onTestFinished(async () => void (await demo.stop()))
  await expect.poll(demo.stdout).toContain('need Linux')
  expect((await fetch(/(http:\S+)/.exec(demo.stdout())?.[1] ?? '')).status).toBe(200)
})

test('on macOS, npm test runs unit tests, and names what needs Linux', async () => {
  const args = ['integration', '--project', 'integration*', 'cli/test/platform', 'jobs/test/upload']
  const results = join(folder, 'results.jsonl')
  expect(await outputOf(startOnMac('tests/run/test.ts', args, { MUSTER_TEST_RESULTS: results }))).toContain(
    'need Linux',
  )
  expect(readFileSync(results, 'utf8')).not.toContain('upload.integration')
  expect((await startOnMac('bin/bootstrap.mjs', ['test:system']).ended).stderr).toContain('needs Linux')
})
