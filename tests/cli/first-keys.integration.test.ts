import { afterAll, beforeAll, expect, test } from 'vitest'
import { type PeopleHere, startPeopleHere } from './harness/in-process-users.ts'

let people: PeopleHere
beforeAll(async () => {
  people = await startPeopleHere(['alice', 'bob'])
})
afterAll(() => people.stop())

test('commands that run at once in a new account agree on one key, and lose no other account’s', async () => {
  const list = async (login: string) => {
    const { code, stdout, stderr } = await people.as(login, ['device', 'list', '--json'])
    expect([code, stderr]).toEqual([0, ''])
    return JSON.parse(stdout)
  }
  const [alice, ...others] = await Promise.all(['alice', 'alice', 'alice', 'bob'].map(list))
  const bob = others.pop()
  expect(others).toEqual([alice, alice])
  expect([await list('alice'), await list('bob')]).toEqual([alice, bob])
})
