import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findCloudstackAccounts } from '@muster/clouds/drivers/cloudstack/find-accounts.ts'
import { findEc2Accounts } from '@muster/clouds/drivers/ec2/aws-profiles.ts'
import { findOpennebulaAccounts } from '@muster/clouds/drivers/opennebula/find-accounts.ts'
import { findOpenstackAccounts } from '@muster/clouds/drivers/openstack/find-accounts.ts'
import { parseProfiles } from '@muster/clouds/drivers/settings/credentials-file.ts'
import { expect, test } from 'vitest'
import { laptopWith } from './laptop.ts'

test.each([
  [
    'work/clouds.yaml',
    'clouds:\n  site:\n    auth: {auth_url: "https://a.example", username: ada, password: Grüße}\n',
    findOpenstackAccounts,
  ],
  [
    'work/lab-openrc.sh',
    'export OS_AUTH_URL=https://a.example\nexport OS_USERNAME=ada\nexport OS_PASSWORD=Grüße\n',
    findOpenstackAccounts,
  ],
  [
    '.aws/credentials',
    '# Zürich\n[default]\nregion = eu-central-2\naws_access_key_id = a\naws_secret_access_key = b\n',
    findEc2Accounts,
  ],
  ['.cloudstack.ini', '# Zürich\n[lab]\nendpoint = https://a.example\nkey = a\nsecret = b\n', findCloudstackAccounts],
  ['.one/one_auth', 'ada:Grüße\n', findOpennebulaAccounts],
])('%s is read in UTF-16, and is reported, not skipped, in an unknown encoding', async (name, text, find) => {
  const laptop = laptopWith({ [name]: text })
  const clean = await find(laptop)
  expect(clean.accounts.map(({ problem }) => problem)).toEqual([undefined])
  writeFileSync(join(laptop.home, name), `\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')
  expect(await find(laptop)).toEqual(clean)
  writeFileSync(join(laptop.home, name), text, 'latin1')
  expect((await find(laptop)).accounts).toMatchObject([
    { problem: { message: expect.stringContaining(`${name} is not UTF-8`) } },
  ])
})

test('a key in a profile loses its quotes and its comment', () => {
  const keys = parseProfiles(`[lab]\nkey = "a#1" # mine\nsecret\u00a0= 'b;2'\nurl = c#3 ; old\n`).get('lab')
  expect(Object.fromEntries(keys ?? [])).toEqual({ key: 'a#1', secret: 'b;2', url: 'c#3' })
})
