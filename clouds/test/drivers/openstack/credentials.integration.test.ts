import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DriverSettings } from '@muster/clouds/cloud/infrastructure.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { findOpenstackAccounts } from '@muster/clouds/drivers/openstack/find-accounts.ts'
import { connectOpenstack } from '@muster/clouds/drivers/openstack/keystone.ts'
import { readOpenrc } from '@muster/clouds/drivers/openstack/openrc.ts'
import { agentCredentialOf } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { laptopWith } from '../laptop.ts'
import { CREDENTIAL_CASES } from './credential-cases.ts'
import { laptopFor, startRecordingKeystone } from './recording-keystone.ts'

const { signal } = new AbortController()
const connect = (settings: DriverSettings = {}, environment: NodeJS.ProcessEnv = {}) =>
  connectOpenstack(decodeSettings(OPENSTACK_FIELDS, settings), { clock: systemClock, environment })
const CA = '-----BEGIN CERTIFICATE-----\nQ0E=\n-----END CERTIFICATE-----\n'
const cloudsYaml = (rest = '', auth = 'password: hush') => ({
  '.config/openstack/clouds.yaml': `clouds: {lab: {auth: {auth_url: "https://lab.example", username: ada, ${auth}}, ${rest}}}`,
})

test.each(CREDENTIAL_CASES)('signs in with $title, and so does a copy for the gateway', async (item) => {
  const { url, requests } = await startRecordingKeystone()
  const laptop = laptopFor(item, url)
  const { accounts } = await findOpenstackAccounts(laptop)
  expect(accounts.map(({ problem }) => problem)).toEqual([undefined])
  const { settings, secret } = accounts[0] ?? {}
  expect(secret !== undefined).toBe(item.typed !== undefined)
  const own = await connect(settings, { ...laptop.environment, ...(secret && { [secret.variable]: item.typed }) })
  expect(JSON.stringify([accounts, own.credentials])).not.toContain('hush')

  const copy = agentCredentialOf(own.credentials, laptop.home)
  for (const [name, text] of Object.entries(copy.files)) {
    writeFileSync(join(laptop.home, name), text.reveal(), { mode: 0o600 })
  }
  for (const { keystone } of [own, await connect(copy.settings)]) {
    const { services, user } = await keystone.session(undefined, signal)
    expect(requests.splice(0)).toEqual([item.auth])
    expect(services.compute).toBe(`${url}/${item.region ?? 'One'}/${item.interface ?? 'public'}/v2.1`)
    expect(user).toEqual({ id: 'u1', name: 'ada' })
  }
})

test.each([
  [cloudsYaml('auth_type: v3kerberos'), {}, 'the auth type v3kerberos is not supported'],
  [cloudsYaml('cacert: gone.pem'), {}, 'gone.pem does not exist'],
  [cloudsYaml(), { OS_CLOUD: 'other' }, 'has no cloud other'],
  [{ 'work/clouds.yaml': 'clouds: {lab: {profile: ovh, auth: {password: hush}}}' }, {}, 'the profile ovh'],
  [{ 'work/clouds.yaml': 'clouds: [hush' }, {}, 'is not valid YAML'],
  [{ openrc: 'OS_AUTH_URL=ftp://lab.example\nOS_PASSWORD=hush' }, {}, 'must be an http or https URL'],
  [{ openrc: 'OS_AUTH_URL=https://lab.example\nOS_PASSWORD=hush' }, {}, 'OS_USERNAME or OS_USER_ID is missing'],
])('names the problem without quoting the secret: %#', async (files, variables, message) => {
  const { accounts } = await findOpenstackAccounts(laptopWith(files, variables))
  expect(accounts).toMatchObject([{ problem: { message: expect.stringContaining(message) } }])
  expect(JSON.stringify(accounts)).not.toContain('hush')
})

test("another cloud's password in the environment is not sent to this one", async () => {
  const other = { OS_AUTH_URL: 'https://other.example', OS_USERNAME: 'ada', OS_PASSWORD: 'hush' }
  const laptop = laptopWith(cloudsYaml('', 'project_id: 77aa'), other)
  const { accounts } = await findOpenstackAccounts(laptop)
  expect(accounts.map(({ name, secret }) => [name, secret?.variable])).toEqual([
    ['envvars', undefined],
    ['lab', 'MUSTER_OS_PASSWORD'],
  ])
  await expect(connect(accounts[1]?.settings, laptop.environment)).rejects.toThrow('OS_PASSWORD is missing')
})

test('certificates are read, and copied with the credentials', async () => {
  const files = { '.config/openstack/ca.pem': CA, 'me.crt': 'CERT', 'me.key': 'KEY' }
  const laptop = laptopWith({ ...files, ...cloudsYaml('cacert: ca.pem, cert: ~/me.crt, key: ~/me.key') })
  const { credentials } = await connect((await findOpenstackAccounts(laptop)).accounts[0]?.settings, laptop.environment)
  const copy = agentCredentialOf(credentials).files
  expect([copy['ca.pem']?.reveal(), copy['client.pem']?.reveal()]).toEqual([CA, 'CERT\nKEY'])
})

test('an agent refuses a file that other users can read', async () => {
  const path = join(laptopWith(cloudsYaml()).home, '.config/openstack/clouds.yaml')
  await expect(connect({ credentials: path })).rejects.toMatchObject({ hint: `Run: chmod 600 ${path}` })
})

test('a named file in another format yields no accounts', async () => {
  const laptop = laptopWith({ ...cloudsYaml(), aws: '[default]\naws_access_key_id = A' })
  expect((await findOpenstackAccounts({ ...laptop, file: '~/aws' })).accounts).toEqual([])
})

test('an openrc is never run, and a hostile one is read quickly', () => {
  const script = 'OS_A=$(cat "x y")\r\nOS_B="`id`"\r\nexport OS_C=$HOME/ca; export OS_D=1\r\nOS_E=1\r\nunset OS_E\r\n'
  expect(readOpenrc(script, { HOME: '/home/ada' })).toEqual({ OS_C: '/home/ada/ca', OS_D: '1' })
  expect(readOpenrc(`OS_A=x\n${'OS_A=$OS_A$OS_A\n'.repeat(100)}OS_B="${'$ab'.repeat(1000)}`, {})).toEqual({ OS_B: '' })
})
