import { chmodSync, existsSync, readdirSync, statSync, symlinkSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createLaptop } from './laptop.ts'

test('a file is replaced only if it is unchanged since the upload, and a repeated merge adds nothing', async () => {
  const { write, read, upload, merge } = createLaptop()
  write({ 'local/same': 'old', 'local/edited.txt': 'old', 'local/edited.job-7.txt': 'other' })
  const uploaded = await upload()
  write({ 'local/edited.txt': 'mine', 'local/equal': 'job' })
  const results = { 'job/same': 'job', 'job/edited.txt': 'job', 'job/equal': 'job', 'job/sub/new': 'job' }
  const conflicts = [{ path: 'edited.txt', savedAs: 'edited.job-7-2.txt' }]
  write(results)
  expect(await merge(uploaded)).toEqual({ fetched: ['same', 'sub/new'], replaced: ['same'], conflicts })
  write(results)
  expect(await merge(uploaded)).toEqual({ fetched: [], replaced: [], conflicts })
  const names = ['same', 'edited.txt', 'edited.job-7.txt', 'edited.job-7-2.txt']
  expect(names.map((name) => read(`local/${name}`))).toEqual(['job', 'mine', 'other', 'job'])
  expect(read('replaced/same')).toBe('old')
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

test('a result in a subfolder loses its setuid bit, and a quarantine is never reused', async () => {
  const { root, write, upload, merge } = createLaptop()
  const uploaded = await upload()
  write({ 'job/out/data.csv': 'job', 'job/Makefile': 'job', 'outside/kept': '' })
  for (const name of ['out/data.csv', 'Makefile']) chmodSync(join(root, 'job', name), 0o6777)
  symlinkSync('../outside', join(root, 'local/.muster-review-7'))
  await merge(uploaded)
  expect(statSync(join(root, 'local/out/data.csv')).mode & 0o7777).toBe(0o644)
  expect(statSync(join(root, 'local/.muster-review-7-2/Makefile')).mode & 0o7777).toBe(0o755)
  expect(readdirSync(join(root, 'outside'))).toEqual(['kept'])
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
  })
  await merge(uploaded)
  expect([read('outside/key'), read('local/link.job-7/key')]).toEqual(['secret', 'job'])
  expect(readdirSync(join(root, 'local')).toSorted()).toEqual(['folder', 'folder.job-7', 'link', 'link.job-7'])
})

test.each([
  ...['clouds.yaml', 'sub/Clouds.JSON', 'cloudſ.json', 'clouds-public.json', 'my-openrc.png', 'cloudstack.ini'],
  ...['lab.yaml', 'LAB.YAML.', 'new/worker.context', '.musterignore', '\u200c.envrc', '.vscode/tasks.json'],
  ...['numpy/__init__.py', 'Makefile', 'requirements.txt', 'x.dist-info/entry_points.txt', 'data/pyvenv.cfg'],
  ...['GIT~1/config', 'repo/HEAD', '--checkpoint=1.csv', 'emmy.pub', 'out/clouds-public.yaml', 'out/authorized_keys'],
])('a new %s is quarantined and named', async (path) => {
  const { root, write, read, upload, merge, printed } = createLaptop()
  write({ [`job/${path}`]: 'job', 'job/plot.png': '' })
  expect((await merge(await upload())).fetched).toEqual(['plot.png'])
  expect(existsSync(join(root, 'local', path))).toBe(false)
  expect(read(`local/.muster-review-7/${path}`)).toBe('job')
  expect(printed()).toContain(path.split('/')[0])
  expect((await upload()).fileCount).toBe(1)
})

test.each([
  ['out/lab.yaml', '"\\x73ervices": []'],
  ['out/lab.yml', '? "ser\\\n  vices"\n: []'],
  ['out/lab.json', '{"\\u0073ervices": []}'],
  ['emmy.txt', 'ssh-ed25519 AAAAC3 emmy'],
  ['out/ca', '-----BEGIN CERTIFICATE-----'],
])('%s is quarantined for its content', async (path, text) => {
  const { write, upload, merge } = createLaptop()
  write({ [`job/${path}`]: text, 'job/out/units.json': '{"length": "\\u00b5m"}' })
  expect(await merge(await upload())).toMatchObject({ fetched: ['out/units.json'], quarantine: { paths: [path] } })
})

test('a file that is in use is protected under any name', async () => {
  const { root, write, read, upload, merge } = createLaptop({ ONE_AUTH: 'auth.dat' })
  write({
    'local/lab.json': JSON.stringify({
      services: { a: { context: './a.txt' }, b: { context: './new/b.log', path: root } },
    }),
    'above.yaml': 'services:\n  c:\n    context: ./local/c.dat\n',
    'local/a.txt': 'mine',
    'local/script': '#!/bin/sh',
  })
  symlinkSync('shell.log', join(root, 'local/.envrc'))
  const paths = ['a.txt', 'auth.dat', 'c.dat', 'lab.json', 'new/B.log', 'script', 'shell.log']
  write(Object.fromEntries([...paths, 'new/metrics.yaml'].map((path) => [`job/${path}`, 'job'])))
  write({ 'job/tool': '' }, 0o755)
  symlinkSync('lab.json', join(root, 'job/view.png'))
  expect(await merge(await upload())).toMatchObject({
    fetched: ['new/metrics.yaml'],
    quarantine: { paths: [...paths, 'tool', 'view.png'] },
  })
  expect(read('local/a.txt')).toBe('mine')
})

test('many pictures hide neither a replaced file nor one of an unknown kind', async () => {
  const { write, upload, merge, printed } = createLaptop()
  write({ 'local/z.csv': 'old', 'job/z.csv': 'new', 'job/z.unknown': '' })
  write(Object.fromEntries(Array.from({ length: 20 }, (_, index) => [`job/a${index}.png`, ''])))
  await merge(await upload())
  expect(printed()).toMatch(/^Fetched 22 files: z\.unknown, a\*\.png \(20 files\), z\.csv\nReplaced: z\.csv\n$/)
})

test.each([
  ['y', 'new'],
  ['', 'old'],
])('after a notebook, the reply "%s" leaves the %s code in the folder', async (reply, text) => {
  const { write, read, upload, merge, input } = createLaptop()
  write({ 'local/fit.py': 'old', 'job/fit.py': 'new' })
  input.write(`${reply}\n`)
  await merge(await upload(), true)
  expect(read('local/fit.py')).toBe(text)
})

test('a prompt that is cut off accepts no code', async () => {
  const { write, read, upload, merge, input } = createLaptop()
  write({ 'local/fit.py': 'old', 'job/fit.py': 'new' })
  input.end()
  await merge(await upload(), true)
  expect(read('local/fit.py')).toBe('old')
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

test("a sweep's files are named by their pattern, and one that stands out by its name", async () => {
  const { write, upload, merge, printed } = createLaptop()
  const paths = [...'abcdefghij'].flatMap((name, at) => [`job-7/${name}/fit.json`, `run${at}.json`, `out/${name}.txt`])
  write(Object.fromEntries([...paths, 'odd.json'].map((path) => [`job/${path}`, ''])))
  await merge(await upload())
  expect(printed()).toContain('job-7/*/fit.json (10 files), run*.json (10 files), out/*.txt (10 files), odd.json')
})

test("a result's link changes no permissions of its target, and is not taken for her link to another file", async () => {
  const { root, write, upload, merge } = createLaptop()
  write({ 'outside/key': 'secret', 'job/plot.png': '' }, 0o600)
  symlinkSync('mine.csv', join(root, 'local/latest.csv'))
  const uploaded = await upload()
  symlinkSync('../outside/key', join(root, 'job/latest.csv'))
  expect(await merge(uploaded)).toMatchObject({ quarantine: { paths: ['latest.csv'] } })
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
