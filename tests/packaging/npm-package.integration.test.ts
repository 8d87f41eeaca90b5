import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedCliPackage } from '@muster/packaging/npm-packages.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { outputOf, startProgram } from '../program.ts'

const folder = mkdtempSync(join(tmpdir(), 'muster-npm-test-'))
const env = { HOME: folder, XDG_CONFIG_HOME: '', MUSTER_SERVER: '', MUSTER_PROGRAMS: '' }
const muster = (args: readonly string[], more = {}) =>
  startProgram(join(folder, 'bin/muster'), args, { cwd: folder, env: { ...env, ...more } })
let version = ''

beforeAll(async () => {
  const packed = await cachedCliPackage()
  version = packed.version
  const install = ['install', '--global', '--offline', '--no-audit', '--prefix', folder, packed.file]
  await outputOf(startProgram('npm', install, { cwd: folder, env }))
}, 120_000)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('the package has no dependencies and no native code', () => {
  const files = readdirSync(join(folder, 'lib/node_modules'), { recursive: true, withFileTypes: true })
  const others = files.filter((file) => file.isFile() && !/\.(js|yaml|context)$/.test(file.name))
  expect(others.map(({ name }) => name).toSorted()).toEqual(['LICENSE', 'package.json'])
})

test('the installed CLI runs, and has its templates', async () => {
  expect(await outputOf(muster(['--version']))).toBe(`${version}\n`)
  expect(await outputOf(muster(['cluster', 'new']))).toContain('slurm')
})

test('on Windows, commands that need a Unix shell point to WSL', async () => {
  mkdirSync(join(folder, 'windows'))
  const preload = join(folder, 'windows/preload.cjs')
  writeFileSync(preload, "Object.defineProperty(process, 'platform', { value: 'win32' })")
  const { code, stderr } = await muster(['cluster', 'ssh-config', 'lab'], { NODE_OPTIONS: `--require ${preload}` })
    .ended
  expect(stderr).toContain('wsl --install')
  expect(code).toBe(1)
})
