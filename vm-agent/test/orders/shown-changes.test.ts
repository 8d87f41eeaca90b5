import type { Change } from '@muster/contexts/resources/change.ts'
import { showChanges } from '@muster/vm-agent/orders/shown-changes.ts'
import { expect, test } from 'vitest'

function change(kind: Change['kind'], name: string, rest: Partial<Change> = {}): Change {
  return { action: 'create', address: `${kind}:${name}`, kind, undo: 'exact', summary: name, notes: [], ...rest }
}

const files = Array.from({ length: 2_000 }, (_, index) => change('file', `/srv/${index}`))
const vital = [
  change('script', 'last', { action: 'run', undo: 'none' }),
  change('user', 'eve'),
  change('ssh-key', 'eve'),
  change('directory', '/srv/old', { action: 'remove' }),
]

test('a plan of any size shows what runs programs, removes something or concerns accounts, and counts the rest', () => {
  const plan = showChanges([...files, ...vital, change('file', '/same', { action: 'none' })], 20_000)
  const shown = plan?.shown ?? []
  expect(shown.slice(-vital.length).map(({ address }) => address)).toEqual(vital.map(({ address }) => address))
  expect(JSON.stringify(shown).length).toBeLessThanOrEqual(20_001)
  expect(plan).toMatchObject({ total: 2_004, leftOut: [`create file: ${2_004 - shown.length}`] })
  expect(shown.length).toBeGreaterThan(100)
})

test('a plan that fits is shown in full and in order', () => {
  const plan = showChanges([...vital, ...files], 1_000_000)
  expect(plan?.shown.map(({ summary }) => summary)).toEqual([...vital, ...files].map(({ summary }) => summary))
  expect(plan?.leftOut).toEqual([])
})

test('a plan cannot be approved if changes that must be reviewed do not fit', () => {
  expect(showChanges(vital, 200)).toBeUndefined()
})
