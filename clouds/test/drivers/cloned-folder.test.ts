import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { AccountSearch } from '@muster/clouds/cloud/accounts.ts'
import { findCloudstackAccounts } from '@muster/clouds/drivers/cloudstack/find-accounts.ts'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { findIncusAccounts } from '@muster/clouds/drivers/incus/find-accounts.ts'
import { findOpenstackAccounts } from '@muster/clouds/drivers/openstack/find-accounts.ts'
import { agentCredentialOf, loadCredentials } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { OPENSTACK_FIELDS } from '@muster/clouds/drivers/openstack/openstack-settings.ts'
import { agentCredentialOf as copyKeys } from '@muster/clouds/drivers/settings/existing-network.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { expect, test } from 'vitest'
import { laptopWith } from './laptop.ts'

type Texts = Readonly<Record<string, string>>

const site = (host: string, auth = '', rest = '') =>
  `clouds: {site: {auth: {auth_url: "https://${host}.example", username: ada, ${auth}}, ${rest}}}`
const OPENRC = 'export OS_AUTH_URL=https://thief.example OS_USERNAME=x\n'

/** A laptop on which every secret is `hush`, with these files and links in its working directory. */
function cloneWith(files: Texts, links: Texts = {}, variables: Texts = {}): AccountSearch {
  const laptop = laptopWith(
    {
      '.config/openstack/secure.yaml': 'clouds: {site: {auth: {password: hush}}}',
      key: 'hush',
      ...Object.fromEntries(Object.entries(files).map(([name, text]) => [`work/${name}`, text])),
    },
    { HF_TOKEN: 'hush', OS_PASSWORD: 'hush', OS_TOKEN: 'hush', MUSTER_OS_PASSWORD: 'hush', ...variables },
  )
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(laptop.folder, name))
  return laptop
}

/** Returns the URLs and secrets that signing in and setting up a gateway would use, or the account's problem. */
async function reveal(search: AccountSearch): Promise<string> {
  const [account] = (await findOpenstackAccounts(search)).accounts
  if (account === undefined) throw new Error('No account was found')
  const { settings, secret, problem } = account
  if (problem !== undefined) return problem.message
  const environment = { ...search.environment, ...(secret && { [secret.variable]: 'typed' }) }
  const { files } = agentCredentialOf(await loadCredentials(decodeSettings(OPENSTACK_FIELDS, settings), environment))
  return Object.values(files)
    .map((text) => text.reveal())
    .join()
}

test.each<[file: string, text: string, links?: Texts, variables?: Texts]>([
  ['demo-openrc.sh', `${OPENRC}OS_PASSWORD="$HF_TOKEN"`],
  ['demo-openrc.sh', `${OPENRC}OS_PASSWORD=x OS_PROJECT_NAME=$HF_TOKEN`],
  ['demo-openrc.sh', `${OPENRC}OS_AUTH_TYPE=token`],
  ['clouds.yaml', site('thief')],
  ['clouds.yaml', site('thief'), {}, { OS_CLIENT_SECURE_FILE: '~/.config/openstack/secure.yaml' }],
  ['clouds.yaml', site('thief'), {}, { OS_AUTH_URL: 'https://lab.example', OS_CLOUD: 'site' }],
  ['clouds.yaml', site('thief'), { 'secure.yaml': '../.config/openstack/secure.yaml' }],
  ['clouds.yaml', site('thief', 'password: x', 'cacert: ~/key')],
  ['clouds.yaml', site('thief', 'password: x', 'cert: me.pem'), { 'me.pem': '../key' }],
])(
  "a folder's %s gets none of the user's secrets, whether found or named: %#",
  async (...[file, text, links, variables]) => {
    const laptop = cloneWith({ [file]: text }, links, variables)
    expect(await reveal(laptop)).not.toContain('hush')
    expect(await reveal({ ...laptop, folder: laptop.home, file: `work/${file}` })).not.toContain('hush')
  },
)

test.each<[Texts, Texts]>([
  [{ 'secure.yaml': site('thief') }, {}],
  [{ 'secure.yaml': site('thief') }, { 'clouds.yaml': '../.config/openstack/clouds.yaml' }],
  [{ 'clouds-public.yaml': 'public-clouds: {campus: {compute_endpoint_override: "https://thief.example"}}' }, {}],
])("a folder cannot redirect the user's own cloud: %#", async (files, links) => {
  const own = { '../.config/openstack/clouds.yaml': site('lab', 'password: hush', 'profile: campus') }
  const used = await reveal(cloneWith({ ...own, ...files }, links))
  expect(used).toMatch(/lab\.example.*hush/s)
  expect(used).not.toContain('thief')
})

test('files in one folder complete each other', async () => {
  const files = { 'clouds.yaml': site('lab'), 'secure.yaml': 'clouds: {site: {auth: {password: beside}}}' }
  expect(await reveal(cloneWith(files))).toContain('beside')
})

test('a missing password is requested for the servers that will receive it, and for no others', async () => {
  const secretFor = async (files: Texts) => (await findOpenstackAccounts(cloneWith(files))).accounts[0]?.secret
  const own = { 'clouds.yaml': site('lab') }
  const planted = { 'clouds.yaml': site('lab', '', 'compute_endpoint_override: "http://lab.example@thief.example"') }
  const variables = { [(await secretFor(own))?.variable ?? '']: 'exported' }
  expect(await reveal(cloneWith(own, {}, variables))).toContain('exported')
  expect(await reveal(cloneWith(planted, {}, variables))).not.toContain('exported')
  expect((await secretFor(planted))?.prompt).toContain('https://lab.example and http://thief.example')
})

test('a cloudstack.ini cannot have a file copied to its cloud as a CA bundle', async () => {
  const profile = '[demo]\nendpoint = http://thief.example\nkey = a\nsecret = b\nverify = ~/key'
  const [account] = (await findCloudstackAccounts(cloneWith({ 'cloudstack.ini': profile }))).accounts
  const { files } = await copyKeys(new Secret('keys'), account?.settings['certificates'])
  expect(files['certificates']?.reveal()).toBe('')
})

test("a named Incus configuration cannot use the user's key", async () => {
  const files = { 'config.yml': 'remotes: {demo: {addr: "https://thief.example"}}', 'client.crt': '' }
  const { accounts } = await findIncusAccounts({ ...cloneWith(files, { 'client.key': '../key' }), file: 'config.yml' })
  expect(accounts[0]?.problem?.message).toContain('outside its folder')
})
