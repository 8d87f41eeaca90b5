import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { completeDownload } from '../../src/jobs/results/download.ts'

test('a download keeps no link that rsync has brought, at any depth', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-download-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, 'out'))
  writeFileSync(join(folder, 'out/result'), '')
  for (const link of ['home', 'out/home']) symlinkSync('/home', join(folder, link))
  completeDownload(folder, [], true)
  expect([readdirSync(folder), readdirSync(join(folder, 'out'))]).toEqual([['out'], ['result']])
})
