import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { recordWritten } from '../src/laptop/written-files.ts'
import { createProject } from './planning.ts'

const filled = (names: readonly string[], text: string) => Object.fromEntries(names.map((name) => [name, text]))
const many = (count: number, nameOf: (at: number) => string) =>
  filled(
    Array.from({ length: count }, (_, at) => nameOf(at)),
    '{"a": 1}',
  )
const lettersOf = (at: number) => [...String(at)].map((digit) => 'ghijklmnop'[Number(digit)]).join('')

const SECRETS = [
  ...['kaggle.json', '.Renviron', 'secrets.py', 'config.yaml', '.envrc', '.npmrc', 'credentials.json', 'server.pem'],
  ...[
    'app/local_settings.py',
    '.streamlit/secrets.toml',
    '.env',
    '.env.local',
    'data/kaggle.json',
    'conf/db.ini',
    'wandb_key',
  ],
  ...['pw.txt', 'token.pickle', 'credentials.csv', 'settings.R', 'lab.ovpn', 'build/config.yaml', 'Größe.json'],
]
const DATA = {
  ...{ 'data/in.csv': 'a,b', 'data/x.npy': '\0', 'input.txt': '1 2.5e3\n', 'big.json': '"a",'.repeat(30_000) },
  ...{ 'data/seq.fasta': '>a\nACGT\n', 'run.log': 'a = b', simulate: '\x7fELF\0', '.python-version': '3.13\n' },
  ...{
    'build/table.c': 'int a;',
    'out/CMakeCache.txt': 'A=1',
    'out/CMakeFiles/id.c': 'int b;',
    'mlruns/0/meta.yaml': 'a: b',
  },
  ...many(10, (at) => `data/run-${at}.json`),
  ...many(100, (at) => `cities/${lettersOf(at)}.json`),
}
const CACHES = [
  '.idea/a.xml',
  '.vscode/settings.json',
  'config.yaml~',
  '.clouds.yaml.swp',
  '.cache/a',
  'node_modules/a/b.js',
]

describe('what git ignores', { tags: ['git'] }, () => {
  test.each(['git init -q', 'true'])('needs a yes unless it is data, after "%s"', async (script) => {
    const secrets = Object.fromEntries(SECRETS.map((name) => [name, `password = "${name}"`]))
    const files = {
      ...secrets,
      ...DATA,
      ...filled(CACHES, 'c = d'),
      'main.py': 'a',
      '.gitignore': '*\n!main.py\n!.gitignore',
    }
    const { plan, shell } = createProject(files)
    shell(script)
    const automatic = [...Object.keys(DATA), 'main.py', '.gitignore'].toSorted()
    expect((await plan({}, { replies: [''] })).sent).toEqual(automatic)
    expect((await plan({}, { replies: ['y'], host: 'other' })).sent).toEqual([...automatic, ...SECRETS].toSorted())
  })

  test('is decided by nested, private and global rules, by the index, and by each submodule', async () => {
    const names = [
      'tracked.py',
      'hidden.py',
      'new.py',
      'sub/nested.py',
      'private.py',
      'global.py',
      'lib/a.py',
      'lib/own.py',
    ]
    const { stopsFor, shell } = createProject({
      ...filled(names, 'a = 1'),
      ...{
        '.gitignore': 'tracked.py',
        'sub/.gitignore': 'nested.py',
        'lib/.gitignore': 'own.py',
        '../.config/git/ignore': 'global.py',
      },
    })
    shell(`(cd lib; git init -q; git add .; git -c user.name=a -c user.email=a@b commit -qm a)
      git init -q; echo private.py >.git/info/exclude; git add -f tracked.py hidden.py lib
      git update-index --skip-worktree hidden.py`)
    const expected = ['global.py', 'hidden.py', 'private.py', 'lib/own.py', 'sub/nested.py']
    expect(await stopsFor()).toBe(expected.map((name) => `--allow ${name}`).join(' '))
  })

  test("is found without running anything of a repository's, and without git", async () => {
    const { root, stopsFor, shell, childEnv } = createProject({
      '.gitignore': 'a.py',
      'a.py': 'a',
      '.gitattributes': '* filter=x',
    })
    shell(
      `git init -q; git add .; for key in core.fsmonitor core.pager filter.x.clean; do git config $key 'touch ~/ran'; done`,
    )
    expect([await stopsFor(), existsSync(join(root, 'ran'))]).toEqual(['--allow a.py', false])
    childEnv.PATH = join(root, 'empty')
    expect(await stopsFor()).toBe('--allow a.py')
  })

  test('does not include all of a project that lies in an ignored folder', async () => {
    const { stopsFor, shell } = createProject({
      '.gitignore': 'tool',
      'tool/a.py': 'a',
      'tool/b.py': 'b',
      'tool/.gitignore': 'b.py',
    })
    shell('git init -q; git add .')
    expect(await stopsFor({}, { folder: 'tool' })).toBe('--allow b.py')
  })
})

test('a folder is one question, whose answer covers its later files, but not its data', async () => {
  const { add, plan, stopsFor } = createProject({
    '.gitignore': 'outputs',
    ...many(20, (at) => `outputs/${at}/.hydra/config.yaml`),
  })
  expect(await stopsFor()).toBe('--allow outputs/')
  await plan({ without: ['outputs/'] })
  add({ 'outputs/new.yaml': 'a: b', 'outputs/a.csv': 'a' })
  expect((await plan()).sent).toEqual(['.gitignore', 'outputs/a.csv'])
  expect((await plan({ allow: ['outputs/'] })).sent).toHaveLength(23)
})

test('--data and an allowed folder follow the same rule', async () => {
  const { stopsFor } = createProject({
    ...{ '.gitignore': 'data', 'data/kaggle.json': '{}', 'data/a.csv': 'a' },
    ...{ '../lib/.gitignore': 'local.py', '../lib/local.py': 'a', '../lib/b.py': 'b' },
  })
  expect(await stopsFor({ data: ['data'], allow: ['../lib'] }, { argv: ['ls', '../lib'] })).toBe(
    '--allow data/kaggle.json --allow ../lib/local.py',
  )
})

test('what a job has created is no secret until she edits it, but her own file stays one', async () => {
  const { root, deps, add, stopsFor } = createProject({ '.gitignore': '*.json', 'made.json': '{}', 'hers.json': '{}' })
  await recordWritten(deps, join(root, 'local'), ['made.json', 'hers.json'], new Map([['hers.json', '1:1']]))
  expect(await stopsFor()).toBe('--allow hers.json')
  add({ 'made.json': '{"key": "hush"}' })
  expect(await stopsFor()).toBe('--allow hers.json --allow made.json')
})
