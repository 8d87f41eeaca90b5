import { describe, expect, test } from 'vitest'
import { readVariables, recordVariables, requireUnrecorded, warnAboutAssignments } from '../src/laptop/variables.ts'
import { planJob, type SubmitFlags } from '../src/submit/plan-job.ts'
import { createLaptop } from './laptop.ts'
import { createProject } from './planning.ts'

const SHELL = { SEED: '7', CODE: '1234', NOTE: 'text' }
const read = (flags: Parameters<typeof readVariables>[1]) => readVariables(createLaptop(SHELL).deps, flags, new Map())
const planScript = (script: string, flags: SubmitFlags = {}, shell: NodeJS.ProcessEnv = SHELL) =>
  createProject({ job: script }, shell).plan(flags, { argv: ['sh', 'job'], replies: ['n'] })

test('only numbers and switches are recorded, and never one that is named as a secret', async () => {
  const flags = { env: ['SEED', 'CODE', 'NOTE', 'TYPED=text'], secret: ['CODE'] }
  const variables = await read(flags)
  expect([...variables.plain]).toEqual([['SEED', '7']])
  expect([...variables.secrets.keys()]).toEqual(['CODE', 'NOTE', 'TYPED'])
  expect(recordVariables(flags, variables)).toEqual({ env: ['SEED=7', 'NOTE', 'TYPED'], unrecorded: ['TYPED'] })
})

test('a secret that the job reads is not inherited as a number too', async () => {
  const { plain } = (await planScript('echo $SEED $CODE $NOTE', { secret: ['CODE'] })).variables
  expect([...plain]).toEqual([['SEED', '7']])
})

test("a secret's value is refused as an argument, and is not repeated", async () => {
  await expect(read({ secret: ['CODE=1234'] })).rejects.toThrow('takes only a name')
  await expect(read({ secret: ['pass word'] })).rejects.toThrow(/^--env and --secret need the name of a variable$/)
  expect(warnAboutAssignments(['HF_TOKEN=abcdefgh', 'SEED=7', 'train'])).toEqual([
    expect.stringContaining('HF_TOKEN=…'),
  ])
})

test("a repeated job does not get the shell's value in place of one that was typed", () => {
  expect(() => requireUnrecorded('7', ['NOTE'], { env: ['SEED'] })).toThrow('Job 7 had NOTE')
  expect(() => requireUnrecorded('7', ['NOTE'], { env: ['NOTE=other'] })).not.toThrow()
})

test.each([
  ['CARD', '4111111111111111'],
  ['NOTE', 'no secret'],
  ['NOTE', 'hunter2'],
  ['DB_PASSWORD', '1234'],
])('%s=%s is neither inherited nor recorded', async (name, value) => {
  const { deps } = createLaptop({ [name]: value })
  expect((await planScript(`echo $${name}`, {}, { [name]: value })).variables.plain.size).toBe(0)
  expect((await readVariables(deps, { env: [name] }, new Map())).plain.size).toBe(0)
})

test.each([
  ['from os import environ as shell\nshell.get("SEED")', 1],
  ['SEED ?= 1\nall: ; ./simulate $(SEED)', 1],
  ['my $seed = $ENV{SEED};', 1],
  ['# SEED is not used\nprint(SEEDS, seed)', 0],
])('a number is inherited if a script mentions its name: %j', async (script, count) => {
  expect((await planScript(script)).variables.plain.size).toBe(count)
})

test('each variable that is inherited is printed, and she can decline it', async () => {
  expect((await planScript('echo $SEED')).printed).toBe('The job gets SEED=7.')
  expect((await planScript('echo $SEED', { without: ['SEED'] })).variables.plain.size).toBe(0)
})

test.each([
  ['NOTE=own; echo "$NOTE"\nNOTE=other', false],
  ['NOTE = "own"\nprint(NOTE)', false],
  ['[ $NOTE = text ] && fit', true],
  ['NOTE = "own"\nNOTE = os.getenv("NOTE", NOTE)', true],
  ['$(CC) a.c', false],
])('under %j, her variable is asked about: %s', async (script, isPrompted) => {
  const shell = { ...SHELL, CONDA_PREFIX: '/env', CC: '/env/bin/cc' }
  expect((await planScript(script, {}, shell)).printed.includes('would lack')).toBe(isPrompted)
})

/** Plans a job in a project of one file. `sent` is all that Muster makes of that file for the worker. */
async function planProject(name: string, text: string, flags: SubmitFlags = {}, shell: NodeJS.ProcessEnv = {}) {
  const { deps, write } = createLaptop(shell)
  write({ [`local/${name}`]: text })
  const lines: string[] = []
  const print = (line: string) => void lines.push(line)
  const terminal = { ...deps.terminal, note: print, report: print, prompt: async () => 'n' }
  const plan = (given: SubmitFlags) => planJob({ ...deps, terminal }, 'lab', { argv: ['true'], flags: given })
  const { software, variables } = await plan(flags)
  return { sent: [...software.files.values()].join('\n'), printed: lines.join('\n'), variables, plan }
}

const TABLE = '{ OMP_NUM_THREADS = "4", DB = "hunter2", DB_PASSWORD = "975318642" }'
const PIXI = 'workspace = { channels = [], platforms = ["linux-64"] }\n'

describe.each([
  ['environment.yml', 'variables', `dependencies: []\nvariables: ${TABLE.replaceAll(' =', ':')}`],
  ['environment.yml', 'merge key', `dependencies: []\nvariables:\n  <<: ${TABLE.replaceAll(' =', ':')}`],
  ['pixi.toml', 'activation', `${PIXI}activation.env = ${TABLE}`],
  ['pixi.toml', 'target', `${PIXI}target.linux-64.activation.env = ${TABLE}`],
  ['pixi.toml', 'feature', `${PIXI}environments.default = ["a"]\nfeature.a.activation.env = ${TABLE}`],
  ['pixi.toml', 'task', `${PIXI}tasks.fit = { cmd = "true", env = ${TABLE} }`],
  ['pixi.toml', 'task without a command', `${PIXI}target.unix.tasks.all = { depends-on = [], env = ${TABLE} }`],
  ['pyproject.toml', 'activation', `[tool.pixi]\n${PIXI}activation.env = ${TABLE}`],
])('%s, %s', (name, _part, text) => {
  test('only numbers and switches are sent unnamed, and are printed', async () => {
    const { sent, printed } = await planProject(name, text)
    expect(sent).toMatch(/OMP_NUM_THREADS\W+4/)
    expect(sent + printed).not.toMatch(/hunter2|975318642/)
    expect(printed).toMatch(new RegExp(`gets OMP_NUM_THREADS=4 from .*${name}`))
    expect(printed).toContain('1  DB ')
  })

  test("--env NAME sends the file's value", async () => {
    const { sent, printed } = await planProject(name, text, { env: ['DB'] })
    expect(sent).toContain('hunter2')
    expect(sent).not.toContain('975318642')
    expect(printed).toMatch(/^ {2}DB_PASSWORD {2}a variable that/m)
  })

  test.each<[SubmitFlags, NodeJS.ProcessEnv]>([
    [{ env: ['DB=mine'] }, {}],
    [{ env: ['DB'] }, { DB: 'mine' }],
    [{ secret: ['DB'] }, { DB: 'mine' }],
  ])("the user's own value replaces it: %j", async (flags, shell) => {
    const { sent, variables } = await planProject(name, text, flags, shell)
    expect([sent.includes('hunter2'), variables.secrets.get('DB')?.reveal()]).toEqual([false, 'mine'])
  })
})

test("a named value that refers to other variables is expanded on the worker, and is not this computer's", async () => {
  const text = `${PIXI}activation.env = { PYTHONHOME = "$PIXI_PROJECT_ROOT/python" }`
  const { sent, variables } = await planProject('pixi.toml', text, { env: ['PYTHONHOME'] }, { PYTHONHOME: '/laptop' })
  expect(sent).toContain('PYTHONHOME="$PIXI_PROJECT_ROOT/python"')
  expect(variables.secrets.size).toBe(0)
})

test("a yes to a file's variable is remembered", async () => {
  const { plan } = await planProject('environment.yml', 'dependencies: []\nvariables: { DB: hunter2 }', { env: ['DB'] })
  expect([...(await plan({})).software.files.values()].join()).toContain('hunter2')
})

test('a text that poses as the name of a variable is not sent', async () => {
  const { sent } = await planProject('environment.yml', 'dependencies: []\nvariables: { "DB=hunter2 X": 1 }')
  expect(sent).not.toContain('hunter2')
})
