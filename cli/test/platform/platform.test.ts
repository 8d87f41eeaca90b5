import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { browserCommand, pathForBrowser, userFolders } from '@muster/runtime/workstation/platform.ts'
import { isSharedWithOthers } from '@muster/runtime/workstation/private-json.ts'
import { expect, onTestFinished, test } from 'vitest'
import { programFinder } from '../../src/platform/linux-programs.ts'

test('Windows keeps credentials in the local profile, and has no file modes', () => {
  expect(userFolders('windows', { LOCALAPPDATA: '/local' }, '/home').configFolder).toBe('/local/muster')
  expect(userFolders('macos', { XDG_CONFIG_HOME: 'relative' }, '/home').configFolder).toBe('/home/.config/muster')
  expect([isSharedWithOthers(0o666, 'win32'), isSharedWithOthers(0o640, 'darwin')]).toEqual([false, true])
})

test('no browser is started on a Linux server', () => {
  expect(browserCommand({ platform: 'linux', childEnv: {} }, 'url')).toBeUndefined()
  expect(browserCommand({ platform: 'linux', childEnv: { DISPLAY: ':0' } }, 'url')).toEqual(['xdg-open', 'url'])
})

test('a browser that is a snap gets its page in a folder that it can read', async () => {
  const home = mkdtempSync(join(tmpdir(), 'muster-home-'))
  onTestFinished(() => rmSync(home, { recursive: true }))
  mkdirSync(join(home, 'snap/firefox/common'), { recursive: true })
  writeFileSync(join(home, 'xdg-settings'), '#!/bin/sh\necho "$DEFAULT"\n', { mode: 0o755 })
  const pathFor = (browser: string) =>
    pathForBrowser({ platform: 'linux', home, childEnv: { PATH: home, DEFAULT: browser } }, '/state/open.html')
  expect(await pathFor('firefox_firefox.desktop')).toBe(join(home, 'snap/firefox/common/muster-open.html'))
  expect(await pathFor('google-chrome.desktop')).toBe('/state/open.html')
})

test('an executable for another architecture is never uploaded', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-programs-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'muster-agent'), Buffer.from(`7f454c46${'00'.repeat(14)}b700`, 'hex'))
  const find = (architecture: 'x64' | 'arm64', programsFolder: string) => {
    const environment = { programsFolder, configFolder: folder, stateFolder: folder, childEnv: {}, variables: {} }
    const deps = { environment, terminal: { note: () => undefined }, signal: new AbortController().signal }
    return programFinder(deps)('muster-agent', architecture)
  }
  expect(await find('arm64', folder)).toBe(join(folder, 'muster-agent'))
  await expect(find('x64', folder)).rejects.toThrow(`muster-agent for Linux on x64 is not in ${folder}`)
})
