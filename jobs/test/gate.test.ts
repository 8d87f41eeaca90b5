import { realpathSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  hashInstalled,
  isSiteFolder,
  maySend,
  openGate,
  readActivation,
  readAdmitted,
  readAdmittedStart,
  readRecord,
} from '../src/laptop/gate.ts'
import { createLaptop } from './laptop.ts'

const SITE = 'env/lib/python3.13/site-packages'

/** A project in `local/`, beside a folder that no job may see. */
async function start(files: Readonly<Record<string, string>>, links: Readonly<Record<string, string>> = {}) {
  const { root, deps, write } = createLaptop()
  const at = (path: string) => join(realpathSync(root), path)
  write({ 'private/diary': 'dear diary', ...files })
  for (const [path, target] of Object.entries(links)) symlinkSync(at(target), at(path))
  return { at, deps, gate: await openGate(deps, 'lab', at('local'), {}) }
}

test("only an environment's own folders count as its packages and commands", async () => {
  const { at, gate } = await start(
    { [`${SITE}/a.py`]: 'a', 'env/bin/tool': 'tool', 'other/bin/tool': 'private', 'fake/pyvenv.cfg': '' },
    { 'fake/bin': 'other/bin' },
  )
  expect([...gate.readInstalled(at(SITE), ['a.py']).values()]).toEqual(['a'])
  expect([...gate.readInstalled(at('env/bin'), ['tool']).values()]).toEqual(['tool'])
  expect(() => gate.readInstalled(at('private'), ['diary'])).toThrow('which is not theirs')
  expect(() => gate.readInstalled(at('fake/bin'), ['tool'])).toThrow('which is not theirs')
})

test("only a package's own files are read, and none that the project ignores", async () => {
  const { at, gate } = await start({
    ...{ [`${SITE}/a.py`]: 'a', [`${SITE}/other.py`]: 'other' },
    ...{ 'local/bin/tool': 'tool', 'local/bin/deploy': 'private', 'local/.musterignore': 'bin/deploy' },
  })
  expect([...gate.readInstalled(at(SITE), ['a.py']).keys()]).toEqual(['a.py'])
  expect([...gate.readInstalled(at('local/bin'), ['tool', 'deploy']).keys()]).toEqual(['tool'])
  expect([SITE, `${SITE}/a`, `${SITE}-old`].map(at).map(isSiteFolder)).toEqual([true, false, false])
})

test('a folder that contains the project does not count as its packages', async () => {
  const { at, deps } = await start({ 'bin/project/job.sh': '', 'bin/diary': '' })
  const gate = await openGate(deps, 'lab', at('bin/project'), {})
  expect(() => gate.readInstalled(at('bin'), ['diary'])).toThrow('which is not theirs')
})

test("a project's link does not make its target a file that she has named", async () => {
  const { at, gate } = await start({}, { 'local/requirements.txt': 'private/diary' })
  expect(gate.allowNamed('requirements.txt')(at('private/diary'))).toBe(false)
  expect(gate.allowNamed('../private/diary')(at('private/diary'))).toBe(true)
})

test('a named file brings along nothing that is ignored, or outside its folder', async () => {
  const { at, gate } = await start({
    'specs/main': '',
    'specs/more': '',
    'specs/notes': '',
    'specs/.musterignore': 'notes\nmain',
  })
  const paths = ['specs/main', 'specs/more', 'specs/notes', 'private/diary'].map(at)
  expect(paths.map(gate.allowNamed('../specs/main'))).toEqual([true, true, false, false])
})

test('only a file that is uploaded is read, whatever links to it', async () => {
  const { at } = await start({ 'local/job.sh': 'job', 'local/ignored': 'x' }, { 'local/link': 'private/diary' })
  const admitted = { folder: at('local'), paths: new Set(['job.sh', 'link']) }
  expect(['job.sh', 'ignored', 'link'].map((path) => readAdmittedStart(admitted, path))).toEqual(['job', '', ''])
})

test('a job without an upload sends only what is allowed, and no device counts as a pipe', async () => {
  const { at } = await start({ 'local/named': 'named' })
  const admitted = { folder: at('local'), paths: undefined, isAllowed: (real: string) => real === at('local/named') }
  expect(maySend(admitted, '../private/diary')).toBe(false)
  const paths = ['named', '../private/diary', `/dev/..${at('private/diary')}`]
  expect(paths.map((path) => readAdmitted(admitted, path)?.toString())).toEqual(['named', undefined, undefined])
})

test.each([
  ['https://ada:hush@example.org/a.whl', 'https://example.org/a.whl'],
  ['https://example.org/t/hush/a.conda', 'https://example.org/a.conda'],
  ['https://example.org/a.whl?signature=hush', 'https://example.org/a.whl'],
])('a record loses the secret in %s', async (url, expected) => {
  const { at } = await start({ 'env/conda-meta/history': url })
  expect(readRecord(at('env'), at('env/conda-meta/history'))).toBe(expected)
})

test("an environment's records lead to no other file", async () => {
  const { at } = await start(
    { 'env/pyvenv.cfg': 'home', 'env/notes': 'notes', 'env/bin/tool': '', 'private/pyvenv.cfg': 'private' },
    { 'env/runtime.txt': 'private/pyvenv.cfg', 'env/.python-version': 'env/notes', 'env/bin/activate': 'env/notes' },
  )
  const read = (name: string) => readRecord(at('env'), at(`env/${name}`))
  expect(['pyvenv.cfg', 'notes', 'runtime.txt', '.python-version'].map(read)).toEqual(['home', '', '', ''])
  expect(readActivation(at('env'), 'bin/activate')).toBe('')
  expect(hashInstalled(at('env'), at('private/diary'))).toBe(hashInstalled(at('env'), at('env/missing')))
})

test('consent covers only what she was asked about', async () => {
  const { at, gate } = await start({})
  const paths = ['data', 'data/below', 'private'].map((path) => ({ real: at(path), reason: 'a link' }))
  expect(gate.consent.request(paths)).toEqual([])
  await gate.lacks[0]?.decide(true)
  expect(gate.consent.request(paths)).toEqual(paths.slice(0, 2))
  expect(paths.map(({ real }) => gate.consent.has(real))).toEqual([true, false, false])
})

test('neither a yes nor --allow gives consent for the whole home', async () => {
  const { at, deps, gate } = await start({})
  expect(() => gate.consent.request([{ real: at(''), reason: 'a link' }])).toThrow('whole home')
  await expect(openGate(deps, 'lab', at('local'), { allow: ['..'] })).rejects.toThrow('whole home')
})

test('consent is for one project, and for nothing that does not exist yet', async () => {
  const { at, deps } = await start({ 'cloned/job.sh': '' })
  await openGate(deps, 'lab', at('local'), { allow: ['../private'] })
  const isAllowedIn = async (project: string) =>
    (await openGate(deps, 'lab', at(project), {})).consent.has(at('private'))
  expect([await isAllowedIn('local'), await isAllowedIn('cloned')]).toEqual([true, false])
  await expect(openGate(deps, 'lab', at('local'), { allow: ['../later'] })).rejects.toThrow('does not exist')
})

test('a named file does not bring along a whole folder', async () => {
  const { at, gate } = await start({ 'specs/main': '', 'specs/more/.env': 'A=1', 'specs/more/list': '' })
  expect(gate.allowNamed('../specs/main')(at('specs/more'))).toBe(false)
})
