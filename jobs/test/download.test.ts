import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { completeDownload } from '../src/results/download.ts'
import { createLaptop } from './laptop.ts'

test('a download keeps no link that rsync has brought, at any depth', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-download-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, 'out'))
  writeFileSync(join(folder, 'out/result'), '')
  for (const link of ['home', 'out/home']) symlinkSync('/home', join(folder, link))
  completeDownload(folder, [], true)
  expect([readdirSync(folder), readdirSync(join(folder, 'out'))]).toEqual([['out'], ['result']])
})

test('a download is incomplete while a file is truncated', () => {
  const { root, write } = createLaptop()
  write({ 'job/whole': '1234', 'job/cut': '12' })
  const entries = ['whole', 'cut'].map((path) => ({ path, kind: 'file' as const, size: 4 }))
  expect(completeDownload(join(root, 'job'), entries, true)).toBe('1 file did not arrive: cut')
})

test('a link cannot leave a download by way of another link', () => {
  const { root } = createLaptop()
  const links = Object.entries({ 'a/b/top': '../..', 'a/b/out': 'top/..' })
  const entries = links.map(([path, target]) => ({ path, target, kind: 'link' as const }))
  expect(completeDownload(join(root, 'local'), entries, true)).toBe('1 file did not arrive: a/b/out')
})
