import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { mergeResults } from '../../src/jobs/merge-results.ts'
import { listProjectFiles } from '../../src/jobs/project-files.ts'

let root = ''
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-merge-'))
})
afterEach(() => rmSync(root, { recursive: true, force: true }))

function write(files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), text)
  }
}
const read = (name: string) => readFileSync(join(root, name), 'utf8')
const upload = () => listProjectFiles(join(root, 'local'))
const merge = ({ stamps }: ReturnType<typeof upload>) =>
  mergeResults({ download: join(root, 'job'), folder: join(root, 'local'), stamps, job: '7' })

test('a file is replaced only if it is unchanged since the upload, and a repeated merge adds nothing', async () => {
  write({ 'local/same': 'old', 'local/edited.txt': 'old', 'local/edited.job-7.txt': 'other' })
  const uploaded = upload()
  write({ 'local/edited.txt': 'mine', 'local/equal': 'job' })
  const results = { 'job/same': 'job', 'job/edited.txt': 'job', 'job/equal': 'job', 'job/sub/new': 'job' }
  const conflicts = [{ path: 'edited.txt', savedAs: 'edited.job-7-2.txt' }]
  write(results)
  expect(await merge(uploaded)).toEqual({ fetched: ['same', 'sub/new'], conflicts })
  write(results)
  expect(await merge(uploaded)).toEqual({ fetched: [], conflicts })
  const names = ['same', 'edited.txt', 'edited.job-7.txt', 'edited.job-7-2.txt']
  expect(names.map((name) => read(`local/${name}`))).toEqual(['job', 'mine', 'other', 'job'])
})

test('a cluster can neither write through a link, replace a folder, nor plant a git hook', async () => {
  write({ 'outside/key': 'secret', 'local/folder/kept': '' })
  symlinkSync('../outside', join(root, 'local/link'))
  const uploaded = upload()
  expect(uploaded.outsideLinks).toEqual(['link'])
  write({ 'job/link/key': 'job', 'job/folder': 'job', 'job/.GIT/hooks/pre-commit': 'job' })
  await merge(uploaded)
  expect([read('outside/key'), read('local/link.job-7/key')]).toEqual(['secret', 'job'])
  expect(readdirSync(join(root, 'local')).toSorted()).toEqual(['folder', 'folder.job-7', 'link', 'link.job-7'])
})
