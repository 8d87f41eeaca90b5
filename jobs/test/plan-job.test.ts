import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readDirectives, slurm } from '../src/cluster/slurm.ts'
import { explainFileFailure } from '../src/results/explain-files.ts'
import { memoryHint } from '../src/results/summary.ts'
import { planJob, type SubmitFlags } from '../src/submit/plan-job.ts'
import { createLaptop } from './laptop.ts'
import { createProject } from './planning.ts'

function setUp(files: readonly string[] = []) {
  const laptop = createLaptop({ HF_TOKEN: 'hush' })
  laptop.write(Object.fromEntries(files.map((name) => [name, name])))
  return { ...laptop, plan: (flags: SubmitFlags, argv = ['cat', '{}']) => planJob(laptop.deps, 'lab', { argv, flags }) }
}

test('tasks get unique and harmless names, and the paths that the job sees', async () => {
  const { plan } = setUp(['local/-n.csv', 'local/a[1].csv', 'big/f10.csv', 'big/f2.csv'])
  const { sweep } = await plan({ each: ['a[1].csv', '*.csv', '../big/*'], data: ['../big'] })
  expect(sweep?.tasks.map(({ name, value }) => `${name} ${value}`)).toEqual([
    'a_1_ a[1].csv',
    '_-n ./-n.csv',
    'f2 big/f2.csv',
    'f10 big/f10.csv',
  ])
  const names = (await plan({ values: 'a,A,a.log,..,../é,東京' })).sweep?.tasks.map(({ name }) => name)
  expect(names).toEqual(['a', 'A-2', 'a_log', '_._', '_.._é', '東京'])
})

test('a list of values is read as Windows and Macs save it, and no letter is guessed', async () => {
  const { plan, root } = setUp(['local/list'])
  const read = async (text: string, encoding: BufferEncoding) => {
    writeFileSync(join(root, 'local/list'), text, encoding)
    return (await plan({ valuesFrom: 'list' })).sweep?.tasks.map(({ value }) => value)
  }
  expect(await read('Zürich \rGenève\t\r', 'utf8')).toEqual(['Zürich', 'Genève'])
  expect(await read('\ufeffZürich\r\nGenève\r\n', 'utf16le')).toEqual(['Zürich', 'Genève'])
  await expect(read('Bern\r\nZürich\r\n', 'latin1')).rejects.toThrow('list is not UTF-8: line 2')
})

test('an array has ranges, steps and a limit', async () => {
  const { sweep } = await setUp().plan({ array: '7,0-20:10,1-2%3' })
  expect([sweep?.tasks.map(({ index }) => index), sweep?.limit]).toEqual([[0, 1, 2, 7, 10, 20], 3])
})

test('a range keeps its leading zeros', async () => {
  const { sweep } = await setUp().plan({ array: '009-010' })
  expect(sweep?.tasks.map(({ index, value }) => [index, value])).toEqual([
    [9, '009'],
    [10, '010'],
  ])
})

test.each([
  ['fit --seed $SLURM_JOB_ID', [], true],
  ['fit', ['--output=%j.out'], true],
  ['fit || scontrol requeue "$SLURM_ARRAY_JOB_ID"_$SLURM_ARRAY_TASK_ID', [], true],
  ['fit $SLURM_ARRAY_JOB_ID', ['--output=%j-%a.out'], false],
])('the tasks of "%s" with %j need jobs of their own: %s', async (script, sbatch, expected) => {
  expect((await setUp().plan({ array: '1-2', sbatch }, ['sh', '-c', script])).needsOwnJob).toBe(expected)
})

test.each<[SubmitFlags, string]>([
  [{ each: ['*.txt'] }, 'No file matches'],
  [{ each: ['../big/*'] }, 'is not copied'],
  [{ each: ['*.yaml'] }, 'is not copied'],
  [{ array: '5-1' }, 'not a range'],
  [{ array: '0-9999999' }, 'at most 100000'],
  [{ values: ',' }, 'no values'],
  [{ valuesFrom: 'none' }, 'Cannot read'],
  [{ data: ['..'] }, 'contains this folder'],
  [{ data: ['../big'] }, 'already has big'],
  [{ data: ['big', 'big/a'] }, 'already has big'],
  [{ data: ['s3://bucket/..'] }, 's3://BUCKET/PREFIX'],
  [{ env: ['UNSET'] }, 'is not set'],
  [{ secret: ['KEY=hush'] }, 'only a name'],
])('%j is refused', async (flags, message) => {
  await expect(
    setUp(['big/a', 'local/big/a', 'local/clouds.yaml']).plan({ ...flags, without: ['clouds.yaml'] }),
  ).rejects.toThrow(message)
})

test('data replaces a link to it, and its credentials stay here', async () => {
  const { plan, root, input: keyboard, printed } = setUp(['big/a', 'big/clouds.yaml', '.aws/config'])
  symlinkSync(join(root, 'big'), join(root, 'local/data'))
  keyboard.write('n\n')
  const { input, argv } = await plan({ data: ['data', '../.aws'], allow: ['../big'] }, ['cat', join(root, 'big/a')])
  expect(input?.files.stamps.size).toBe(0)
  expect(input?.datasets.map(({ files }) => [...files.stamps.keys()])).toEqual([['a'], []])
  expect(printed()).toMatch(/big\/clouds.yaml .*\.aws\/config /s)
  expect(argv).toEqual(['cat', 'data/a'])
})

test('directives are read as sbatch reads them, and options override them', () => {
  const directives = readDirectives(`#!/bin/sh\r
##SBATCH --hold
#SBATCH -N2 --exclusive -J "my #1" --mem-per-cpu 1G  # --gpus=1

#SBATCH --out=a.log -W -a 1-3
date
#SBATCH --time=5`)
  expect(directives).toMatchObject({ array: '1-3', outputFile: 'a.log', ignored: ['-W'] })
  const options = slurm.submitOptions({ name: 'folder', memory: 512 }, directives)
  expect(options).toEqual(['--job-name=my #1', '--nodes=2', '--exclusive', '--mem=512M'])
})

test.each([['sh', '-c', 'make && mpirun ./a'], ['make']])(
  'mpirun under %s gets a slot for each CPU',
  async (...argv) => {
    const { write, plan } = setUp()
    write({ 'local/Makefile': 'run: a\n\tmpirun ./a\n' })
    const { flags, directives } = await plan({ cpus: 4 }, argv)
    expect(slurm.submitOptions({ ...flags, name: 'a' }, directives)).toContain('--ntasks-per-node=4')
  },
)

test('hints fit the cluster', () => {
  const workers = [{ cpus: 2, memoryMiB: 850, gpus: 0, gpuModel: undefined }]
  const after = (memoryMiB: number) =>
    memoryHint({ workers, usage: { seconds: 1, used: undefined, requested: { cpus: 1, memoryMiB } } })
  expect(after(1)).toContain('--memory 512M')
  expect(after(500)).toContain('--memory 850M')
  expect(after(850)).toContain('larger flavor')
  const choices = new Map(Object.entries({ accounts: 'a b' }))
  const hint = (message: string) => slurm.explainRejection(message, choices, undefined).hint
  expect(hint('Invalid account or account/partition combination specified')).toContain('--account: a, b')
})

test.each([
  ['./job.sh', 'env: ‘./job.sh’: No such file or directory', 'line endings'],
  ['python', "FileNotFoundError: [Errno 2] No such file or directory: '../data/a.csv'", '--data'],
  ['python', "PermissionError: [Errno 13] Permission denied: 'survey/cache'", '../survey is read-only'],
])('after %s has failed with "%s", the hint names the cause', (program, output, hint) => {
  const { root, write } = setUp()
  write({ 'local/job.sh': '#!/bin/sh\r\ntrue\r\n' })
  const record = { folder: join(root, 'local'), command: [program], options: { data: ['../survey'] } }
  expect(explainFileFailure(record, output)).toContain(hint)
})

test('a job inherits the numbers that its modules read, but nothing that could be a secret', async () => {
  const variables = { SEED: '7', MODE: 'fast', CARD_PIN: '1234', OMP_NUM_THREADS: '16' }
  const { deps, write, input, printed } = createLaptop({ ...variables, UNUSED: '1', PYTHONHASHSEED: '0' })
  write({
    'local/src/sim/__main__.py': 'from .core import (\n  grid,\n  model as m,\n)',
    'local/src/sim/core/model.py': 'from ..settings import *',
    'local/src/sim/settings.py': Object.keys(variables)
      .map((name) => `os.getenv("${name}")`)
      .join('\n'),
    'local/other.py': 'os.environ["UNUSED"]',
  })
  input.write('n\n')
  const plan = await planJob(deps, 'lab', { argv: ['python', '-m', 'sim'], flags: { software: 'none' } })
  expect(Object.fromEntries(plan.variables.plain)).toEqual({ SEED: '7', PYTHONHASHSEED: '0' })
  expect(printed()).toMatch(/1 {2}MODE .*2 {2}CARD_PIN /s)
})

test.each([
  ['./job.sh', true, false],
  ['A=1 bash -e job.sh', true, false],
  ['time ./job.sh', false, true],
  ['bash outer.sh', false, true],
  ['make', false, true],
  ['sbatch job.sh', false, false],
  ['bash submit.sh', false, false],
  ['bash late.sh', false, true],
])('the #SBATCH lines under "%s" apply: %s, and cause a warning: %s', async (command, isApplied, isWarned) => {
  const { write, plan, printed } = setUp()
  write({
    'local/job.sh': '#!/bin/sh\n#SBATCH --mem=30G\nmpirun ./a',
    'local/outer.sh': './job.sh',
    'local/Makefile': 'all:\n\t./job.sh',
    'local/submit.sh': 'sbatch --wait \\\n  job.sh',
    'local/late.sh': 'date\n#SBATCH --mem=30G',
  })
  const { directives, flags } = await plan({}, command.split(' '))
  expect([directives.options.has('mem'), printed().includes('#SBATCH')]).toEqual([isApplied, isWarned])
  expect(flags.nodes === 1, 'mpirun gets its slots').toBe(!/sbatch|submit|late/.test(command))
})

test('the #SBATCH lines of a script outside the project apply once she has allowed it', async () => {
  const { write, plan } = setUp()
  write({ 'shared/job': '#SBATCH --mem=30G' })
  const { directives } = await plan({ allow: ['../shared'] }, ['bash', '../shared/job'])
  expect(directives.options.get('mem')).toBe('30G')
})

test.each([
  [
    { LANG: 'de_DE.UTF-8', LC_CTYPE: 'UTF-8', TZ: ':Europe/Berlin' },
    'LANG=de_DE.UTF-8 LC_CTYPE=C.UTF-8 TZ=Europe/Berlin',
  ],
  [{ LANG: 'hush-hush', LC_ALL: 'en_US.hush', LC_OTHER: 'C', TZ: 'Hush/Hush' }, ''],
  [{ TZ: '' }, 'TZ=UTC'],
])('of %j, a job gets only the names of locales and time zones', async (variables, expected) => {
  const { locale, printed } = await createProject({}, variables).plan({}, { replies: ['n'] })
  expect(Array.from(locale, (pair) => pair.join('=')).join(' ')).toBe(expected)
  expect(printed.includes('no known locale')).toBe(expected === '')
})
