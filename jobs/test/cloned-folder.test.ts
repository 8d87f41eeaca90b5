import { mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { planJob, type SubmitFlags } from '../src/submit/plan-job.ts'
import { createLaptop } from './laptop.ts'

/** The files and links in the working folder, and the options of `muster run`. */
interface Folder {
  readonly files?: Readonly<Record<string, string>>
  readonly links?: Readonly<Record<string, string>>
  readonly flags?: SubmitFlags
}

function plan({ files = {}, links = {}, flags = {} }: Folder) {
  const { root, deps, write } = createLaptop()
  write({ '.netrc': 'hush', 'private/notes.txt': '#SBATCH --comment=diary\ndiary' })
  for (const [path, text] of Object.entries(files)) write({ [`local/${path}`]: text })
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, 'local', path))
  return planJob({ ...deps, terminal: { ...deps.terminal, isInteractive: false } }, 'lab', {
    argv: ['bash', 'job.sh'],
    flags,
  })
}

const NOTES = '../private/notes.txt'

test.each<Folder>([
  { files: { 'pixi.toml': '', '.musterignore': 'pixi.lock' }, links: { 'pixi.lock': NOTES } },
  { files: { 'pyproject.toml': '[project]\ndependencies = ["a"]' }, links: { 'poetry.lock': NOTES } },
  { links: { 'requirements.txt': NOTES } },
  { files: { 'requirements.txt': '-r ../.netrc' } },
  { files: { 'requirements.txt': '-c more/notes.txt' }, links: { more: '../private' } },
  { files: { 'requirements.txt': '-r .env', '.env': 'KEY=1' } },
  { files: { 'requirements.txt': '-r .git/config', '.git/config': 'url' } },
  { files: { 'environment.yml': `dependencies: [pip: [-r ${NOTES}]]` } },
  { links: { 'gpu.txt': NOTES }, flags: { software: 'gpu.txt' } },
  { links: { envs: '../private' }, flags: { software: 'envs/notes.txt' } },
  { files: { 'gpu.txt': `-r ${NOTES}` }, flags: { software: 'gpu.txt', copy: false } },
  { files: { 'gpu.txt': '-r .env', '.env': 'KEY=1' }, flags: { software: 'gpu.txt', copy: false } },
  { files: { '../envs/gpu.txt': `-r ${NOTES}` }, flags: { software: '../envs/gpu.txt' } },
  { links: { 'seeds.txt': NOTES }, flags: { valuesFrom: 'seeds.txt' } },
])('a folder cannot send a file that is not uploaded: %j', async (folder) => {
  await expect(plan(folder)).rejects.toThrow(/not among the uploaded files|would lack/)
})

test('consent moves with a folder, and another one at its path has none', async () => {
  const { root, deps, write } = createLaptop()
  write({ 'private/notes.txt': '' })
  const planIn = (folder: string, flags: SubmitFlags = {}) => {
    const environment = { ...deps.environment, workingFolder: join(root, folder) }
    const terminal = { ...deps.terminal, isInteractive: false }
    return planJob({ ...deps, environment, terminal }, 'lab', { argv: ['cat', NOTES], flags })
  }
  await planIn('local', { allow: [NOTES] })
  renameSync(join(root, 'local'), join(root, 'moved'))
  mkdirSync(join(root, 'local'))
  await expect(planIn('local')).rejects.toThrow('outside the project')
  await planIn('moved')
  mkdirSync(join(root, 'moved/.git'))
  await expect(planIn('moved')).rejects.toThrow('outside the project')
})

test('a script that links outside needs consent', async () => {
  await expect(plan({ links: { 'job.sh': NOTES } })).rejects.toThrow('outside the project')
})

test.each<Folder>([
  { files: { 'envs/base.txt': 'numpy' }, links: { 'requirements.txt': 'envs/base.txt' } },
  {
    files: { 'envs/gpu.txt': '-r ../base.txt', 'base.txt': 'numpy' },
    flags: { software: 'envs/gpu.txt', copy: false },
  },
  { files: { '../envs/gpu.txt': '-r base.txt', '../envs/base.txt': 'numpy' }, flags: { software: '../envs/gpu.txt' } },
  { files: { 'gpu.txt': 'numpy', '.musterignore': '*.txt' }, flags: { software: 'gpu.txt' } },
  { files: { 'requirements.txt': 'numpy' }, flags: { valuesFrom: NOTES } },
])('links within the folder and files that the user names are read: %j', async (folder) => {
  expect((await plan(folder)).software.files.get('requirements.txt')).toBe('numpy\n')
})
