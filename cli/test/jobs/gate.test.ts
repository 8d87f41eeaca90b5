import { realpathSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hashInstalled, openGate, readActivation, readAdmittedStart, readRecord } from '../../src/jobs/laptop/gate.ts'
import { createLaptop } from './laptop.ts'

const SITE = 'env/lib/python3.13/site-packages'

/** A project in `local/`, beside a folder that no job may see. */
async function start(files: Readonly<Record<string, string>>, links: Readonly<Record<string, string>> = {}) {
  const { root, deps, write } = createLaptop()
  const at = (path: string) => join(realpathSync(root), path)
  write({ 'private/diary': 'dear diary', ...files })
  for (const [path, target] of Object.entries(links)) symlinkSync(at(target), at(path))
  return { at, gate: await openGate(deps, 'lab', at('local'), {}) }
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
