import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, onTestFinished, test } from 'vitest'
import { loadAgentSettings } from '../../src/config/agent-settings.ts'
import { openJournal } from '../../src/journal/journal.ts'
import { JOURNAL_FILE } from '../../src/journal/state-format.ts'

function createStateFolder() {
  const state = mkdtempSync(join(tmpdir(), 'muster-state-'))
  onTestFinished(() => rmSync(state, { recursive: true }))
  const folder = join(state, 'cld_1')
  mkdirSync(folder)
  return { folder, path: join(folder, JOURNAL_FILE), load: () => loadAgentSettings({ state }) }
}

test.each(['stopped', 'running'])(
  'the state folder of a %s older agent is refused and left untouched',
  async (agent) => {
    const { folder, path, load } = createStateFolder()
    using old = new DatabaseSync(path)
    old.exec('PRAGMA journal_mode = WAL; CREATE TABLE fact (name TEXT); PRAGMA user_version = 1')
    if (agent === 'stopped') old.close()
    const snapshot = () => readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'hex')])
    const before = snapshot()
    await expect(load()).rejects.toMatchObject({ code: 'older' })
    expect(snapshot()).toEqual(before)
  },
)

test('a new journal is accepted before its first checkpoint, as after a crash', async () => {
  const { path, load } = createStateFolder()
  const journal = openJournal(path)
  onTestFinished(() => journal.close())
  await expect(load()).resolves.toBeDefined()
})
