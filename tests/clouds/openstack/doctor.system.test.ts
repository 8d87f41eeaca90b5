import { expect, test } from 'vitest'
import { PEOPLE, PROJECT } from './accounts.ts'
import { configureOpenstackAgent } from './cloud-agent.ts'

/** `doctor` of an agent with a password; only its lines about the cloud count. */
async function diagnose(name: keyof typeof PEOPLE, differences: Readonly<Record<string, string>> = {}) {
  const login = { username: name, password: PEOPLE[name].password, project_name: PROJECT, ...differences }
  const agent = configureOpenstackAgent({ ...login, user_domain_name: 'Default', project_domain_name: 'Default' })
  return (await agent.run('doctor')).stdout
}

test('doctor says what a member can have', async () => {
  const said = await diagnose('alice')
  expect(said).toMatch(/ok +credentials +account \w{32} in RegionOne/)
  expect(said).toMatch(/ok +offer +1 flavors, 1 images/)
})

test.each([
  [
    'a wrong password',
    'alice',
    { password: 'wrong' },
    /keystone answered 401.*\n +The user, password or credential is wrong/,
  ],
  [
    'a wrong project',
    'alice',
    { project_name: 'chemistry' },
    /no role in a project chemistry\n +Name one of: physics\./,
  ],
  ['a user without a role', 'bob', {}, /no role in a project physics\n +Have the user given the role `member`/],
  ['a user who may only look', 'rita', {}, /may only look at the project physics\n.* the role `member`/],
] as const)('doctor names %s, and the next step', async (_, name, differences, words) => {
  const said = await diagnose(name, differences)
  expect(said).toContain('problem credentials')
  expect(said).toMatch(words)
})
