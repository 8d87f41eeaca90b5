import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ApplyReport } from '@muster/vm-agent/apply/apply-report.ts'
import {
  entryOf,
  readUserDataEntries,
  USER_DATA_FILE,
  type UserDataEntry,
  writeUserDataEntry,
} from '@muster/vm-agent/user-data/user-data-record.ts'
import { describe, expect, test } from 'vitest'
import { userDataLines } from '../../src/commands/status.ts'
import { endingOf, failed } from '../../src/user-data/user-data-result.ts'
import { temporaryDirectory } from '../apply/tree-fixture.ts'

const entry: UserDataEntry = {
  instance: 'i-1',
  digest: 'a'.repeat(64),
  script: 'agent',
  phase: 'applied',
  tries: 1,
  at: '2026-11-22T12:00:00.000Z',
  problem: null,
}

describe('the user-data record', () => {
  test('has one entry per context and instance, up to a small limit', async () => {
    const folder = temporaryDirectory()
    expect(await readUserDataEntries(folder)).toEqual([])
    await writeUserDataEntry(folder, { ...entry, phase: 'begun' })
    await writeUserDataEntry(folder, entry)
    expect(await readUserDataEntries(folder)).toEqual([entry])
    for (let index = 2; index < 40; index++) await writeUserDataEntry(folder, { ...entry, instance: `i-${index}` })
    const entries = await readUserDataEntries(folder)
    expect(entries).toHaveLength(16)
    expect(entryOf(entries, { ...entry, instance: 'i-39' })).toBeDefined()
    expect(entryOf(entries, entry)).toBeUndefined()
  })

  test.each(['', '{', '[]', '{"version":1,"entries":[{}]}', '{"version":9}'])(
    'is neither taken for empty nor overwritten if it is unreadable: %j',
    async (text) => {
      const folder = temporaryDirectory()
      writeFileSync(join(folder, USER_DATA_FILE), text)
      const code = text.includes('9') ? 'state-newer' : 'state-damaged'
      await expect(readUserDataEntries(folder)).rejects.toMatchObject({ code })
      await expect(writeUserDataEntry(folder, entry)).rejects.toMatchObject({ code })
      expect(readFileSync(join(folder, USER_DATA_FILE), 'utf8')).toBe(text)
    },
  )
})

function reportOf(outcome: string, code?: string): ApplyReport {
  const error = code === undefined ? undefined : { code, message: `it was ${code}`, hint: 'Do something.' }
  return { summary: { outcome }, diagnostics: [], error } as unknown as ApplyReport
}

describe('an apply of user-data', () => {
  test.each(['applied', 'unchanged', 'waiting'])('that ended as %s is done', (outcome) => {
    expect(endingOf(reportOf(outcome))).toEqual({ phase: 'applied', problem: null })
  })

  test.each(['locked', 'disk-full', 'command-failed', 'wrong-type', 'not-permitted', 'too-large'])(
    'that failed because of %s is retried at the next start',
    (code) => {
      expect(endingOf(reportOf('rolled-back', code))).toMatchObject({
        phase: 'begun',
        problem: { message: `it was ${code}` },
      })
      expect(failed(code, { message: 'no' })).toEqual({ phase: 'begun', problem: { message: 'no', hint: null } })
    },
  )

  test('that was rejected is retried, since another agent version may understand the context', () => {
    expect(endingOf(reportOf('refused')).phase).toBe('begun')
  })

  test('that could not be rolled back needs manual intervention', () => {
    expect(endingOf(reportOf('rollback-failed', 'aborted')).phase).toBe('failed')
  })
})

test('status distinguishes an apply in progress from an interrupted one', () => {
  const begun = { ...entry, phase: 'begun' } as const
  expect(userDataLines(undefined, false)).toEqual([])
  expect(userDataLines(begun, true)[0]?.[1]).toMatch(/^being applied/)
  expect(userDataLines(begun, false)[0]?.[1]).toMatch(/^NOT applied .*1 attempt.*will retry at the next start/)
  expect(userDataLines({ ...entry, script: 'cloud-init' }, false)[0]?.[1]).toMatch(/^applied .*left to cloud-init/)
})
