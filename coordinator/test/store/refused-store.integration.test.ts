import { hash } from 'node:crypto'
import { mkdtemp, open, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createCommands } from '../../src/commands.ts'
import { exitCodeOf } from '../../src/exit-code.ts'
import { formatFailure } from '../../src/format-failure.ts'
import { lockForServing } from '../../src/store/database/serving-lock.ts'
import { SQLITE_FILE } from '../../src/store/store.ts'
import { createTestApp } from '../test-app.ts'
import { createMigratedDatabase, runSql } from './test-database.ts'

const PAGE_BYTES = 4096

/** Runs a command of the coordinator in this process. */
async function run(folder: string, ...args: readonly string[]) {
  const lines: string[] = []
  let code = 0
  const facts = {
    databaseUrl: undefined,
    meshKeyFile: undefined,
    isRoot: false,
    folder,
    builtPages: '',
    readyTexts: '',
  }
  const world = {
    facts,
    signal: AbortSignal.abort(),
    print: (line: string) => lines.push(line),
    readInput: async () => '',
  }
  const program = createCommands(world, (exit) => {
    code = exit
  })
  await program.parseAsync([...args, '--data', folder], { from: 'user' }).catch((error: unknown) => {
    code = exitCodeOf(error)
    lines.push(Object.values(formatFailure(error)).join(' '))
  })
  return { code, output: lines.join('\n') }
}

const edit = (statement: string) => (folder: string) => runSql({ kind: 'sqlite', folder }, statement)

/** The last pages hold tables that no command reads when it starts. */
async function overwritePage(folder: string): Promise<void> {
  await using file = await open(join(folder, SQLITE_FILE), 'r+')
  await file.write(Buffer.alloc(PAGE_BYTES, 'x'), 0, PAGE_BYTES, (await file.stat()).size - PAGE_BYTES)
}

describe.each([
  ['is from before 0.4.0', edit(`update kysely_migration set name = '0001-initial'`), /before Muster 0\.4\.0/],
  ['is newer', edit(`insert into kysely_migration values ('9999-later', '2030')`), /newer version.*Upgrade Muster/],
  ['lacks a column', edit('alter table contexts drop column description'), /damaged: it lacks contexts\.description/],
  ['lacks a table', edit('drop table market_reports'), /damaged: it lacks market_reports\./],
  ['has a corrupt page', overwritePage, /is damaged/],
  ['is cut off', (folder: string) => truncate(join(folder, SQLITE_FILE), 20 * PAGE_BYTES), /is damaged/],
  ['is no database', (folder: string) => writeFile(join(folder, SQLITE_FILE), 'a letter'.repeat(999)), /is damaged/],
])('a store that %s', (_what, spoil, message) => {
  test('is refused by name by every command, and left unchanged', async () => {
    const folder = await createStore()
    await spoil(folder)
    const file = join(folder, SQLITE_FILE)
    const before = await readFile(file)
    const sha256 = hash('sha256', before)
    const manifest = { format: 'muster-coordinator-backup/1', program: '', migrations: [], sizeBytes: 0, createdAt: '' }
    await writeFile(`${file}.json`, JSON.stringify({ ...manifest, sha256 }))
    const results = [await run(join(folder, 'restored'), 'restore', file)]
    for (const command of ['doctor', 'migrate', 'migrate --dry-run', 'serve --listen 127.0.0.1:0 --mesh-listen off'])
      results.push(await run(folder, ...command.split(' ')))
    for (const { code, output } of results) {
      expect(output).toMatch(message)
      expect(output).toContain(file)
      expect(output).not.toMatch(/^ok +(store|migrations|integrity)/m)
      expect([0, 2]).not.toContain(code)
    }
    // Only the header may change, when the file is switched to write-ahead logging.
    expect((await readFile(file)).subarray(100).equals(before.subarray(100))).toBe(true)
  })
})

async function createStore(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'muster-refused-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  await createMigratedDatabase(folder)
  return folder
}

test.each([
  ['emptied', truncate],
  ['deleted', rm],
])('a store that was %s after it was served is not taken for a new one', async (_what, lose) => {
  const folder = await createStore()
  lockForServing(folder)[Symbol.dispose]()
  await lose(join(folder, SQLITE_FILE))
  for (const command of ['doctor', 'migrate'])
    expect(await run(folder, command)).toEqual({ code: 65, output: expect.stringContaining('missing or empty') })
})

test('a running coordinator is not ready while its store lacks a column', async () => {
  const { call, location } = await createTestApp()
  await runSql(location, 'alter table contexts drop column description')
  expect(await call('GET', '/readyz')).toMatchObject({
    status: 503,
    text: expect.stringContaining('contexts.description'),
  })
})
