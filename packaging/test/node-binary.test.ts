import { chmodSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readBuildOptions } from '../src/build-options.ts'
import { chooseNode } from '../src/node-binary.ts'

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'muster-node-'))
  onTestFinished(() => rmSync(path, { recursive: true, force: true }))
  return path
}

test('a build uses the Node binary that runs it, or a specified one', () => {
  const own = { file: process.execPath, version: process.versions.node }
  expect(chooseNode(undefined)).toEqual(own)
  const other = join(folder(), 'node')
  symlinkSync(process.execPath, other)
  expect(chooseNode(other)).toEqual({ ...own, file: other })
})

test.each([
  ['is missing', undefined, 'is not executable'],
  ['is no Node', 'echo hello', 'is not a working Node binary'],
  ['is of another major version', `echo '{"version":"18.0.0","arch":"${process.arch}"}'`, 'is Node 18.0.0'],
  ['is for another processor', `echo '{"version":"${process.versions.node}","arch":"mips"}'`, 'is built for mips'],
])('a Node binary that %s is rejected with a next step', (_, script, message) => {
  const file = join(folder(), 'node')
  if (script !== undefined) {
    writeFileSync(file, `#!/bin/sh\n${script}\n`)
    chmodSync(file, 0o755)
  }
  expect(() => chooseNode(file)).toThrow(expect.objectContaining({ message: expect.stringContaining(message) }))
})

test('build arguments are parsed, or rejected with the reason', () => {
  const options = readBuildOptions(['--node', 'x/bin/node', '--check'])
  expect(options).toMatchObject({ node: 'x/bin/node', isChecked: true, isHelp: false })
  expect(readBuildOptions(['--nonsense'])).toContain('--nonsense')
  expect(readBuildOptions(['--node'])).toContain('--node')
})
