import { expect, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { makeSmallTree } from '../faults/small-tree.ts'
import { runMuster } from '../program.ts'

/** Has encoding, syntax and entry-level problems, and requires things that a small tree lacks. */
const USER_DATA = Buffer.concat([
  Buffer.from('\ufeff[amiconfig]\nplugins=cernvm squid\n'),
  Buffer.from('\ufeff# the start of a second file\n'),
  Buffer.from('[cernvm]\nusers=ada:physics:,not a name::\nkeybord=us\n[squid]\nbackends=stratum.example.org\n'),
  // A cache that does not fit is reported with the free space, which changes between the commands.
  Buffer.from('cache_dir_size=100\n'),
])

/** The compared fields of the `--json` output. */
interface Seen {
  readonly files?: readonly Seen[]
  readonly diagnostics?: readonly Readonly<Record<string, string | number>>[]
  readonly notDone?: readonly { readonly reason: string }[]
  readonly skipped?: readonly { readonly reason: string }[]
  readonly warnings?: readonly { readonly message: string }[]
}

function problemsInJson({ files, diagnostics = files?.[0]?.diagnostics ?? [] }: Seen): readonly string[] {
  return diagnostics.map(
    ({ line, column, severity, code, message }) => `${line}:${column}: ${severity}[${code}]: ${message}`,
  )
}

function problemsInText(text: string): readonly string[] {
  return text.match(/\d+:\d+: \w+\[[\w-]+\]: .*/g) ?? []
}

function shortfalls({ notDone = [], skipped = [], warnings = [] }: Seen): readonly string[] {
  return [...[...notDone, ...skipped].map(({ reason }) => reason), ...warnings.map(({ message }) => message)]
}

test('validate, plan, dry run and apply report the same problems, as text and as JSON', {
  tags: ['slow'],
}, async () => {
  using cli = createCommandLine()
  const file = cli.file('user-data', USER_DATA)
  const agent = async (args: readonly string[]) => {
    using tree = makeSmallTree()
    return await runMuster('muster-agent', [...args, '--root', tree.root])
  }
  const both = async (
    run: (args: readonly string[]) => Promise<{ stdout: string; stderr: string }>,
    ...args: readonly string[]
  ) => {
    const [text, json] = await Promise.all([run([...args, file]), run([...args, file, '--json'])])
    return { text: text.stdout + text.stderr, json: JSON.parse(json.stdout) as Seen }
  }
  const reported = {
    validate: await both(cli.run, 'context', 'validate'),
    plan: await both(cli.run, 'context', 'plan'),
    'plan of the agent': await both(agent, 'plan'),
    'dry run': await both(agent, 'apply', '--dry-run'),
    apply: await both(agent, 'apply'),
  }

  const problems = problemsInJson(reported.validate.json)
  expect(new Set(problems.map((problem) => Number.parseInt(problem, 10)))).toEqual(new Set([3, 5, 6]))
  for (const [command, { text, json }] of Object.entries(reported)) {
    expect(problemsInText(text), command).toEqual(problems)
    expect(problemsInJson(json), `${command} --json`).toEqual(problems)
  }

  // Only commands that inspect a machine know what it lacks.
  const lacking = shortfalls(reported.apply.json)
  expect(lacking).toContainEqual(expect.stringContaining('the service squid is not installed'))
  expect(shortfalls(reported['dry run'].json)).toEqual(lacking)
  for (const one of lacking) {
    expect(reported['dry run'].text).toContain(one)
    expect(reported.apply.text).toContain(one)
  }
})
