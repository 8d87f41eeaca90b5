import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { describe, expect, test } from 'vitest'
import { proveBrowser, recognizeBrowser } from '../../src/providers/browser-proof.ts'
import type { ProviderConfig } from '../../src/providers/config.ts'
import { similarLogins, toLogin } from '../../src/providers/free-login.ts'
import { describePerson } from '../../src/providers/person.ts'

const CONFIG: ProviderConfig = {
  name: 'iam',
  title: 'IAM',
  issuer: 'https://iam.test',
  clientId: 'muster',
  clientSecretFile: '/none',
  clientAuthentication: 'basic',
  scopes: 'openid',
  claims: { login: 'preferred_username', name: 'name', groups: 'wlcg.groups' },
  registration: 'open',
  operatorGroups: [],
}
const TOKEN = { iss: 'https://iam.test', sub: '7', preferred_username: 'alice' }
const groupsOf = (groups: unknown) => {
  const person = describePerson(CONFIG, TOKEN, groups === undefined ? {} : { 'wlcg.groups': groups })
  return [person.groups, person.hasStrangeGroups]
}

describe('a person', () => {
  test('combines the ID token and userinfo', () => {
    const person = describePerson(CONFIG, { ...TOKEN, 'wlcg.groups': ['/atlas/users'] }, { sub: '7', name: 'Alice A.' })
    expect(person).toEqual({
      issuer: 'https://iam.test',
      subject: '7',
      login: 'alice',
      name: 'Alice A.',
      groups: ['atlas/users'],
      hasStrangeGroups: false,
    })
  })

  test.each([
    ['missing ones are not none', undefined, [undefined, false]],
    ['none are none', [], [[], false]],
    ['one text is one group', 'atlas', [['atlas'], false]],
    ['what is no text is left out', ['atlas', 7, null, { a: 1 }], [['atlas'], true]],
    ['nonsense says nothing', { atlas: true }, [undefined, true]],
    ['numbers say nothing', [1, 2], [undefined, true]],
  ])('has groups: %s', (_what, claim, expected) => {
    expect(groupsOf(claim)).toEqual(expected)
  })

  test('has at most 100,000 groups', () => {
    const [groups, isStrange] = groupsOf(Array.from({ length: 100_001 }, (_, index) => `g${index}`))
    expect([groups, isStrange]).toEqual([expect.objectContaining({ length: 100_000 }), true])
  })
})

describe('a login name', () => {
  test.each([
    ['alice', 'alice'],
    ['Zoë.Miller@example.org', 'zoe.miller'],
    ['1234', 'user'],
    ['Ωmega!', 'mega'],
    ['O’Neil, Pat', 'o-neil-pat'],
    [undefined, 'user'],
    ['x'.repeat(80), 'x'.repeat(40)],
  ])('derived from %s is %s', (input, login) => {
    expect(toLogin(input)).toBe(login)
  })

  test('has similar alternatives, all of them valid', () => {
    const logins = similarLogins('x'.repeat(40), createSeededRandom(1))
    const first = Array.from({ length: 12 }, () => logins.next().value)
    expect(new Set(first).size).toBe(12)
    expect(first[1]).toBe(`${'x'.repeat(38)}-2`)
    for (const login of first) expect(login).toMatch(/^[a-z][a-z0-9._-]{1,39}$/)
  })
})

test('a callback is accepted only for the browser, provider and purpose that started it', () => {
  const proof = proveBrowser('msb_one', 'cern', 'link', createSeededRandom(1))
  expect(recognizeBrowser('msb_one', 'cern', proof.state)).toEqual(proof)
  expect(proof.verifier).toMatch(/^[\w-]{43}$/)
  expect(recognizeBrowser('msb_two', 'cern', proof.state)).toBeUndefined()
  expect(recognizeBrowser(undefined, 'cern', proof.state)).toBeUndefined()
  expect(recognizeBrowser('msb_one', 'iam', proof.state)).toBeUndefined()
  expect(recognizeBrowser('msb_one', 'cern', proof.state.replace('link', 'confirm'))).toBeUndefined()
  expect(recognizeBrowser('msb_one', 'cern', `${proof.state}x`)).toBeUndefined()
  expect(recognizeBrowser('msb_one', 'cern', '')).toBeUndefined()
})
