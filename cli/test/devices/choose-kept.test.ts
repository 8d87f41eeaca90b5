import { expect, test } from 'vitest'
import { chooseKept, parseKept } from '../../src/devices/choose-kept.ts'
import { createLaptop } from '../laptop.ts'

const SUSPECTS = ['bob', 'emmy', 'emmy', 'muster on desk'].map((name, index) => ({
  id: `${index + 1}`,
  name,
  description: '',
  since: undefined,
}))

test.each([
  ['all', ['1', '2', '3', '4']],
  ['none', []],
  ['bob, muster on desk', ['1', '4']],
  ['d4735e3a265e', ['2']],
  ['1, 3-4', ['1', '3', '4']],
])('"%s" keeps exactly those', (text, ids) => {
  expect([...parseKept(SUSPECTS, text, true)]).toEqual(ids)
})

test.each(['', 'y', '0', '5', '0-4', '1-5', '3-2', 'bob,', 'bo'])(
  '"%s" is refused, so that a slip removes nobody',
  (text) => {
    expect(() => parseKept(SUSPECTS, text, true)).toThrow('is not on the list')
  },
)

test('a script cannot use numbers, which may stand for somebody else by the time it runs', () => {
  expect(() => parseKept(SUSPECTS, '1', false)).toThrow('is not on the list')
})

test("a name that several entries have keeps none of them, because one may be a thief's", () => {
  expect(() => parseKept(SUSPECTS, 'emmy', false)).toThrow('d4735e3a265e (number 2), 4e07408562be (number 3)')
})

test('at a terminal, neither --yes nor a number in --keep answers the question', async () => {
  const { deps, input } = createLaptop()
  input.write('2\n')
  await expect(chooseKept(deps, SUSPECTS, { yes: true })).rejects.toThrow('Say which of these you recognize')
  await expect(chooseKept(deps, SUSPECTS, { keep: '2' })).rejects.toThrow('is not on the list')
  expect([...(await chooseKept(deps, SUSPECTS, {}))]).toEqual(['2'])
})

test('the list has the date of each entry, by which she recognizes it', async () => {
  const { deps, printed } = createLaptop()
  await chooseKept(deps, [{ id: '1', name: 'bob', description: 'a guest', since: '2026-03-14T12:00:00Z' }], {
    keep: 'all',
  })
  expect(printed()).toMatch(/1\. bob: a guest, since .*2026/)
})
