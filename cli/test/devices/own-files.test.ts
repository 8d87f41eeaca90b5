import { hash } from 'node:crypto'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { encodeHostKey } from '@muster/contexts/cluster/host-key.ts'
import { expect, test } from 'vitest'
import { updateDefinitionFiles } from '../../src/devices/own-files.ts'
import { createLaptop } from '../laptop.ts'

const sshKeyOf = (name: string) => encodeHostKey(hash('sha256', name, 'base64url'))
const user = (name: string, ...keys: readonly string[]) => ({ name, keys: keys.map(sshKeyOf) })
const deployed = (uid: number, name: string, ...keys: readonly string[]) => ({
  ...user(name, ...keys),
  uid,
  admin: false,
})

test('her file loses the keys and users that a removal has dropped, and keeps what she has not deployed yet', async () => {
  const { deps, write, read } = createLaptop()
  const users = [user('ada', 'laptop', 'stolen'), user('emmy', 'emmy'), user('mallory', 'mallory'), user('new', 'new')]
  write({
    'local/lab.yaml': `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services: [{ name: head, type: fixed }]
clouds: [{ agent: north }]
users:
${users.map((one) => `  - ${JSON.stringify(one)}\n`).join('')}`,
  })
  const roster = {
    users: [deployed(2000, 'ada', 'laptop'), deployed(2001, 'emmy', 'emmy', 'stolen')],
    former: [{ name: 'mallory', uid: 2002 }],
  }
  const before = read('local/lab.yaml')
  await updateDefinitionFiles(deps, new Map([['other', roster]]), [])
  expect(read('local/lab.yaml')).toBe(before)
  await updateDefinitionFiles(deps, new Map([['lab', roster]]), [])
  expect(decodeClusterFile(read('local/lab.yaml')).cluster?.users).toMatchObject([
    user('ada', 'laptop'),
    user('emmy', 'emmy'),
    user('new', 'new'),
  ])
})
