import { globSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { identifyFolder } from '../src/laptop/decisions.ts'
import { parseChoice } from '../src/laptop/lacks.ts'
import { statePath } from '../src/laptop/local-state.ts'
import { createProject } from './planning.ts'

const JOB = { argv: ['sh', 'job.sh'] }

/** A job that would lack one item of each kind. */
function createLacking() {
  const variables = { MODEL: 'large', HF_TOKEN: 'hush-hush' }
  const files = {
    ...{ '.env': 'A=1', '.gitignore': 'config.yaml', 'config.yaml': 'a: b', 'token.txt': 'x', '../in.csv': '1' },
    'job.sh': 'cat ../in.csv; echo $MODEL $HF_TOKEN',
  }
  return { ...createProject(files, variables), variables }
}

test('one prompt lists all that a job would lack, and each answer holds for that target', async () => {
  const { plan, stopsFor, add, variables, root } = createLacking()
  const { printed } = await plan({ yes: true }, { ...JOB, replies: ['7', '2, 4-5'] })
  expect(printed).toMatch(/1 {2}\.env .*2 {2}config.yaml .*3 {2}token.txt .*4 .*in.csv .*5 {2}MODEL .*6 {2}HF_TOKEN /s)
  variables.MODEL = 'huge'
  const again = await plan({}, JOB)
  expect(again).toMatchObject({ sent: ['.gitignore', 'config.yaml', 'in.csv', 'job.sh'], printed: '' })
  expect(Array.from(again.variables.secrets, ([name, value]) => [name, value.reveal()])).toEqual([['MODEL', 'huge']])
  const stored = globSync('.local/**/*.decisions', { cwd: root }).map((path) => readFileSync(join(root, path), 'utf8'))
  expect(stored).toEqual([expect.not.stringMatching(/large|huge|hush/)])

  expect(await stopsFor({}, { ...JOB, host: 'other' })).toContain('--allow config.yaml')
  add({ '.npmrc': 'a' })
  expect(await stopsFor({}, JOB)).toBe('--copy-secret .npmrc')
})

test('the default is no, and an option changes either answer', async () => {
  const { plan } = createLacking()
  const passed = async (flags = {}) => {
    const { sent, variables } = await plan(flags, JOB)
    return [...sent.filter((path) => !/job|ignore/.test(path)), ...variables.secrets.keys()].toSorted()
  }
  await plan({}, { ...JOB, replies: [''] })
  expect(await passed()).toEqual([])
  await passed({
    allow: ['.env', 'config.yaml', '../in.csv'],
    copySecret: ['token.txt'],
    env: ['MODEL'],
    secret: ['HF_TOKEN'],
  })
  expect(await passed()).toEqual(['.env', 'HF_TOKEN', 'MODEL', 'config.yaml', 'in.csv', 'token.txt'])
  await passed({ without: ['.env', 'config.yaml', '../in.csv', 'token.txt', 'MODEL', 'HF_TOKEN'] })
  expect(await passed()).toEqual([])
  await expect(passed({ without: ['MODEL'], env: ['MODEL'] })).rejects.toThrow('both send MODEL')
})

test('without a terminal, a run stops with the options for yes and for no, even with --yes', async () => {
  const { plan, root } = createLacking()
  await expect(plan({ yes: true }, JOB)).rejects.toMatchObject({
    code: 'not-interactive',
    hint:
      `To give the job those, add "--allow .env --allow config.yaml --copy-secret token.txt --allow ${root}/in.csv --env MODEL --secret HF_TOKEN". ` +
      `To go without, add "--without .env --without config.yaml --without token.txt --without ${root}/in.csv --without MODEL --without HF_TOKEN". ` +
      'Each answer is remembered.',
  })
})

test.each(['0', '4', '2-1', '1 x', 'yes 1', '-1', '1-99999999999'])('the reply "%s" is not understood', (reply) => {
  expect(parseChoice(reply, 3)).toBeUndefined()
})

test("a typed value is no yes for the shell's, and a yes passes nothing to a job that does not read it", async () => {
  const { plan, stopsFor } = createProject({ 'job.sh': 'echo $MODEL' }, { MODEL: 'large' })
  await plan({ env: ['MODEL=small'] }, JOB)
  expect(await stopsFor({}, JOB)).toBe('--env MODEL')
  await plan({ env: ['MODEL'] }, JOB)
  expect((await plan()).variables.secrets.size).toBe(0)
})

test('--allow of a credential that she has declined asks again, once', async () => {
  const { plan, stopsFor } = createProject({ 'token.txt': 'hush' })
  await plan({ without: ['token.txt'] })
  expect(await stopsFor({ allow: ['token.txt'] })).toBe('--copy-secret token.txt')
  await plan({}, { replies: [''] })
  expect((await plan()).sent).toEqual([])
})

test("a yes for a .env covers neither a cloud's key in it, nor a link in its place", async () => {
  const { root, add, plan, stopsFor } = createProject({ '.env': 'RATE=0.1' })
  await plan({ allow: ['.env'] })
  add({ '.env': 'OS_PASSWORD=hush' })
  expect(await stopsFor({ allow: ['.env'] })).toBe('--copy-secret .env')
  add({ diary: 'hush' })
  rmSync(join(root, 'local/.env'))
  symlinkSync('diary', join(root, 'local/.env'))
  expect(await stopsFor()).toBe('--copy-secret diary')
})

test('a yes for a folder covers no credential, and none of what git ignores at the top', async () => {
  const { stopsFor } = createProject({
    '.gitignore': '*.py',
    'a.py': 'a',
    'conf/b.py': 'b',
    'conf/.env': 'A=1',
    'conf/id_rsa': 'c',
  })
  expect(await stopsFor({ allow: ['.', 'conf'] })).toBe('--allow a.py --allow conf/.env --copy-secret conf/id_rsa')
})

test('answers move with a project', async () => {
  const { root, plan } = createProject({ '.env': 'A=1' })
  await plan({ allow: ['.env'] })
  renameSync(join(root, 'local'), join(root, 'moved'))
  expect((await plan({}, { folder: '../moved' })).sent).toEqual(['.env'])
})

test('what 0.5.0 has remembered holds until she changes it', async () => {
  const { root, deps, plan } = createProject({ '.env': 'A=1', 'sub/.env': 'B=1', '../in.csv': '1' })
  await plan({ copy: false, without: ['X'] }, { host: 'other' })
  const path = statePath(deps, identifyFolder(join(root, 'local')))
  writeFileSync(`${path}.allowed`, JSON.stringify([join(root, 'in.csv')]))
  writeFileSync(`${path}.env-files`, '[[".env",true],["sub/.env",false]]')
  const attempt = { argv: ['cat', '../in.csv'] }
  expect((await plan({}, attempt)).sent).toEqual(['.env', 'in.csv'])
  await plan({ without: ['.env'] })
  expect((await plan({}, attempt)).sent).toEqual(['in.csv'])
})

test('a no to what the job cannot start without stops it, and is not remembered', async () => {
  const { root, plan } = createProject({ '../disk/a.csv': '1' })
  symlinkSync('../disk', join(root, 'local/data'))
  await expect(plan({ data: ['data'] }, { replies: ['n'] })).rejects.toThrow('No job was started')
  expect((await plan({ data: ['data'] }, { replies: ['y'] })).sent).toEqual(['a.csv'])
})

test('a withheld file that her software needs is asked about', async () => {
  const { plan } = createProject({ '.gitignore': 'more.txt', 'requirements.txt': '-r more.txt', 'more.txt': 'numpy' })
  const { software } = await plan({ software: 'requirements.txt' }, { replies: ['y'] })
  expect(software.files.get('requirements.txt')).toBe('numpy\n')
})

test('an ordinary job is planned without a line, also in a subfolder', async () => {
  const { plan } = createProject(
    { '.musterignore': '', 'sub/a.sh': 'echo $DISPLAY' },
    { LANG: 'de_DE.UTF-8', DISPLAY: ':0' },
  )
  expect((await plan({}, { argv: ['sh', 'a.sh'], folder: 'sub' })).printed).toBe('')
})
