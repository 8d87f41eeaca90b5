import { linkSync, lstatSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { includeClusters, updateFile } from '../../src/workstation/ssh-config.ts'

test("the user's ssh configuration gains one line, once, and stays a link into her dotfiles", async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'muster-ssh-config-'))
  const [config, dotfile] = [join(home.path, 'config'), join(home.path, 'dotfile')]
  writeFileSync(dotfile, 'Host work\n  User ada\n')
  symlinkSync(dotfile, config)
  linkSync(dotfile, join(home.path, 'original'))
  expect([await includeClusters(config), await includeClusters(config)]).toEqual([true, false])
  expect(readFileSync(dotfile, 'utf8')).toMatch(/^Include .*\n\nHost work\n {2}User ada\n$/)
  // It was replaced atomically, so a crash could not have left it empty.
  expect(readFileSync(join(home.path, 'original'), 'utf8')).toBe('Host work\n  User ada\n')
  expect(lstatSync(config).isSymbolicLink()).toBe(true)
})

test("the user's ssh configuration keeps its bytes in any encoding", async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'muster-ssh-config-'))
  const config = join(home.path, 'config')
  writeFileSync(config, '# Zürich\r\n', 'latin1')
  await includeClusters(config)
  expect(readFileSync(config, 'latin1')).toMatch(/^Include .*\n\n# Zürich\r\n$/)
})

test("a cluster's file gets its new text, such as another host key", async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'muster-ssh-config-'))
  const file = join(home.path, 'lab.known_hosts')
  for (const text of ['old key\n', 'new key\n']) await updateFile(file, text)
  expect(readFileSync(file, 'utf8')).toBe('new key\n')
})
