import { chmodSync, readdirSync, statSync, symlinkSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { confirm } from '../src/results/accept-results.ts'
import { reportResults } from '../src/results/report-results.ts'
import { createLaptop } from './laptop.ts'

test('a file is replaced only if it is unchanged since the upload, and a repeated merge adds nothing', async () => {
  const { write, read, upload, merge } = createLaptop()
  write({ 'local/same.csv': 'old', 'local/edited.txt': 'old', 'local/edited.job-7.txt': 'other' })
  const uploaded = await upload()
  write({ 'local/edited.txt': 'mine', 'local/equal': 'job' })
  const results = { 'job/same.csv': 'job', 'job/edited.txt': 'job', 'job/equal': 'job', 'job/sub/new': 'job' }
  const conflicts = [{ path: 'edited.txt', savedAs: 'edited.job-7-2.txt' }]
  write(results)
  expect(await merge(uploaded)).toMatchObject({ fetched: ['same.csv', 'sub/new'], replaced: ['same.csv'], conflicts })
  write(results)
  expect(await merge(uploaded)).toMatchObject({ fetched: [], replaced: [], conflicts })
  const names = ['same.csv', 'edited.txt', 'edited.job-7.txt', 'edited.job-7-2.txt']
  expect(names.map((name) => read(`local/${name}`))).toEqual(['job', 'mine', 'other', 'job'])
  expect(read('replaced/same.csv')).toBe('old')
})

test('an edit that keeps the size of a file is not overwritten', async () => {
  const { root, write, read, upload, merge } = createLaptop()
  write({ 'local/a.csv': 'old' })
  utimesSync(join(root, 'local/a.csv'), 0, 0)
  const uploaded = await upload()
  write({ 'local/a.csv': 'new', 'job/a.csv': 'job' })
  await merge(uploaded)
  expect([read('local/a.csv'), read('local/a.job-7.csv')]).toEqual(['new', 'job'])
})

test('a result loses its setuid bit, and data is not executable', async () => {
  const { root, write, upload, merge } = createLaptop()
  const uploaded = await upload()
  write({ 'job/out/data.csv': 'job', 'job/out/tool': 'job', 'job/out/a.out': '#!/bin/sh' })
  const names = ['out/data.csv', 'out/tool', 'out/a.out']
  for (const name of names) chmodSync(join(root, 'job', name), 0o6777)
  await merge(uploaded)
  expect(names.map((name) => statSync(join(root, 'local', name)).mode & 0o7777)).toEqual([0o644, 0o755, 0o755])
})

test('a file that was built again with the same content gets the new time, and needs no yes', async () => {
  const { root, write, upload, merge } = createLaptop()
  write({ 'local/sim.o': 'same', 'job/sim.o': 'same' })
  utimesSync(join(root, 'job/sim.o'), 2e9, 2e9)
  expect(await merge(await upload())).toMatchObject({ pending: [], replaced: [] })
  expect(statSync(join(root, 'local/sim.o')).mtimeMs).toBe(2e12)
})

test('a cluster can neither write through a link, replace a folder, nor plant a git hook', async () => {
  const { root, write, read, upload, merge } = createLaptop()
  write({ 'outside/key': 'secret', 'local/folder/kept': '' })
  symlinkSync('../outside', join(root, 'local/link'))
  const uploaded = await upload()
  expect(uploaded.outsideLinks).toEqual(['link'])
  write({
    'job/link/key': 'job',
    'job/folder': 'job',
    'job/.GIT/hooks/pre-commit': 'job',
    'job/.g\u200cit/config': 'job',
    'job/GIT~1/config': 'job',
  })
  await merge(uploaded, { reply: 'y' })
  expect([read('outside/key'), read('local/link.job-7/key')]).toEqual(['secret', 'job'])
  expect(readdirSync(join(root, 'local')).toSorted()).toEqual(['folder', 'folder.job-7', 'link', 'link.job-7'])
})

test('results are counted by top folder in one line, and many pictures hide no code', () => {
  const { deps, printed } = createLaptop()
  const pictures = Array.from({ length: 20 }, (_, index) => `a${index}.png`)
  const fetched = [...pictures, 'out/a/1.csv', 'out/2.csv', 'z/fit.py']
  const folder = deps.environment.workingFolder
  reportResults(deps, { folder, fetched, replaced: pictures, deleted: ['old/1', 'old/2'], backup: '/b', trash: '/t' })
  expect(printed()).toMatch(
    /^Fetched 23 files: z\/fit\.py, 2 files in out\/, a0.* more\. Deleted 2 files in old\/ .*\/t\)\n$/,
  )
})

test.each([
  ['y', 'new'],
  ['', 'old'],
])('the reply "%s" leaves the %s code in the folder', async (reply, text) => {
  const { write, read, upload, merge } = createLaptop()
  write({ 'local/fit.py': 'old', 'job/fit.py': 'new' })
  await merge(await upload(), { reply })
  expect(read('local/fit.py')).toBe(text)
})

test('a prompt that is cut off accepts no code', async () => {
  const { deps, input } = createLaptop()
  input.end()
  expect(await confirm(deps, 'Accept them?')).toBe(false)
})

test("a job's output keeps its colors, but cannot control the terminal or hide what follows", () => {
  const { deps, printed } = createLaptop()
  for (const piece of ['\x1b[3', '1mred\x1b[0m\r\x1b', ']52;c;eA==\x07\x1b[2A\x1b[6n\u009b', '\x1b[8m'])
    deps.terminal.relay('stdout', Buffer.from(piece))
  expect(printed()).toBe('\x1b[31mred\x1b[0m\r]52;c;eA==\x1b[8m\x1b[0m')
})

test("a message starts a new line after a job's unfinished one", () => {
  const { deps, printed } = createLaptop()
  for (const piece of ['3.', '93']) deps.terminal.relay('stderr', Buffer.from(piece))
  for (const message of ['Completed.', 'Fetched.']) deps.terminal.report(message, {})
  expect(printed()).toBe('3.93\nCompleted.\nFetched.\n')
})

test("a result's link changes no permissions of its target, and is not taken for her link to another file", async () => {
  const { root, write, upload, merge } = createLaptop()
  write({ 'outside/key': 'secret', 'job/plot.png': '' }, 0o600)
  symlinkSync('mine.csv', join(root, 'local/latest.csv'))
  const uploaded = await upload()
  symlinkSync('../outside/key', join(root, 'job/latest.csv'))
  expect(await merge(uploaded)).toMatchObject({ pending: ['latest.csv'] })
  expect(statSync(join(root, 'outside/key')).mode & 0o777).toBe(0o600)
})

test('the backup keeps her own version when a running job is fetched twice', async () => {
  const { write, read, upload, merge } = createLaptop()
  write({ 'local/a.csv': 'mine' })
  for (const text of ['first', 'second']) {
    write({ 'job/a.csv': text })
    await merge(await upload())
  }
  expect([read('local/a.csv'), read('replaced/a.csv')]).toEqual(['second', 'mine'])
})
