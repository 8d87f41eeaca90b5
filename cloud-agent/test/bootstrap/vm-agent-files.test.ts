import { createHash } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { prepareVmAgents, pruneVmAgents, type VmAgentFiles } from '../../src/bootstrap/vm-agent-files.ts'

const MACHINES = { x64: 62, arm64: 183 }

function setUp() {
  const folder = mkdtempSync(join(tmpdir(), 'muster-vm-agents-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const executable = (arch: keyof typeof MACHINES, version: string) => {
    const content = Buffer.from(`\x7fELF${' '.repeat(16)}${version}`)
    content.writeUInt16LE(MACHINES[arch], 18)
    writeFileSync(join(folder, arch), content)
    return join(folder, arch)
  }
  const prepare = (...paths: readonly string[]) => prepareVmAgents(folder, paths, new AbortController().signal)
  return {
    folder,
    executable,
    prepare,
    both: (version: string) => prepare(executable('x64', version), executable('arm64', version)),
  }
}

const pathOf = ({ current, stored }: VmAgentFiles) => stored.get(current[0]?.sha256 ?? '')?.path ?? ''

test('pins a copy for each architecture, and replaces a damaged one', async () => {
  const { folder, both } = setUp()
  const files = await both('1')
  const content = readFileSync(pathOf(files))
  expect(files.current).toMatchObject([
    { arch: 'x64', bytes: content.length, sha256: createHash('sha256').update(content).digest('hex') },
    { arch: 'arm64' },
  ])
  expect(content).toEqual(readFileSync(join(folder, 'x64')))
  writeFileSync(pathOf(files), 'damaged')
  expect(readFileSync(pathOf(await both('1')))).toEqual(content)
})

test('still has the previous version after an upgrade, but not the one before it', async () => {
  const { folder, both } = setUp()
  const hashes: string[] = []
  for (const version of [1, 2, 3]) {
    const files = await both(String(version))
    await pruneVmAgents(folder, files, version * 1000)
    hashes.push(files.current[0]?.sha256 ?? '')
  }
  const { stored } = await both('3')
  expect(hashes.map((hash) => stored.has(hash))).toEqual([false, true, true])
  expect(readdirSync(join(folder, 'vm-agent'))).toHaveLength(4)
})

test('names an executable that cannot be served', async () => {
  const { folder, executable, prepare } = setUp()
  writeFileSync(join(folder, 'script'), '#!/bin/sh\n')
  await expect(prepare(join(folder, 'script'))).rejects.toThrow(/script is not a Linux executable/)
  await expect(prepare(join(folder, 'missing'))).rejects.toThrow(/cannot serve the VM agent: ENOENT/)
  await expect(prepare(executable('x64', '1'), executable('x64', '1'))).rejects.toThrow(/same architecture/)
})
