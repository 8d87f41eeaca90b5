import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readConfig } from '../../src/config.ts'
import { readSecret } from '../../src/read-secret.ts'

const FACTS = {
  databaseUrl: undefined,
  meshKeyFile: undefined,
  isRoot: false,
  folder: '/tmp',
  builtPages: '/none',
  readyTexts: '/none',
}
const CERN = `[provider cern]
issuer = https://auth.cern.ch/auth/realms/cern
client-id = muster
client-secret-file = /etc/muster/cern.secret
`

async function write(name: string, text: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'muster-config-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, name)
  await writeFile(file, text, { mode: 0o644 })
  return file
}

const read = async (text: string) => readConfig({ config: await write('coordinator.ini', text) }, FACTS)

test('each provider has a section, and omitted settings have defaults', async () => {
  expect((await readConfig({}, FACTS)).providers).toEqual([])
  const more = 'title = CERN\ngroups-claim = cern_roles\nregistration-groups = atlas, cms\nlogin-claim = cern_upn\n'
  const { providers, providerTokenMs } = await read(`${CERN}${more}${CERN.replaceAll('cern]', 'iam]')}`)
  expect(providers).toMatchObject([
    {
      name: 'cern',
      title: 'CERN',
      claims: { login: 'cern_upn', name: 'name', groups: 'cern_roles' },
      registration: ['atlas', 'cms'],
    },
    {
      name: 'iam',
      title: 'iam',
      clientAuthentication: 'basic',
      scopes: 'openid profile',
      claims: { login: 'preferred_username', groups: undefined },
      registration: 'open',
    },
  ])
  expect(providerTokenMs).toBe(30 * 24 * 3_600_000)
})

test.each([
  ['a name that does not fit into addresses', CERN.replace('cern]', 'CERN users]'), 'CERN users'],
  ['an issuer without encryption', CERN.replace('https', 'http'), 'issuer must be an https URL'],
  ['a key that is missing', CERN.replace(/client-id.*\n/, ''), 'client-id is missing'],
  ['a key that there is not', `${CERN}secret = x\n`, 'unknown key "provider cern.secret"'],
  ['groups that nobody can prove', `${CERN}registration-groups = atlas\n`, 'lists groups but has no "groups-claim"'],
])('refuses %s', async (_what, text, reason) => {
  await expect(read(text)).rejects.toMatchObject({ message: expect.stringContaining(reason) })
})

test('the secret is a file owned by this user, and nobody else can read it afterwards', async () => {
  const file = await write('secret', ' a secret \n')
  expect(await readSecret(file)).toBe('a secret')
  const { stat } = await import('node:fs/promises')
  expect((await stat(file)).mode & 0o777).toBe(0o600)
  await expect(readSecret(await write('empty', '\n'))).rejects.toMatchObject({ code: 'missing' })
  await expect(readSecret('/nowhere/secret')).rejects.toMatchObject({ code: 'missing' })
})
