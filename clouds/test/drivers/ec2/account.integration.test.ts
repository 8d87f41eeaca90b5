import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, onTestFinished, test, vi } from 'vitest'
import { decodeSettings } from '../../../src/drivers/driver.ts'
import { findEc2Accounts } from '../../../src/drivers/ec2/aws-profiles.ts'
import { openEc2Cloud } from '../../../src/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '../../../src/drivers/ec2/ec2-settings.ts'

const CONFIG = `
[profile sso]
sso_session = muster-test
sso_account_id = 111122223333
sso_role_name = Research
region = eu-west-1
[sso-session muster-test]
sso_start_url = https://example.awsapps.com/start
sso_region = eu-west-1
[profile mfa]
role_arn = arn:aws:iam::111122223333:role/admin
source_profile = default
mfa_serial = arn:aws:iam::111122223333:mfa/ada
[profile regionless]
credential_process = false
[profile preferences]
output = json
[default]
aws_access_key_id = id
aws_secret_access_key = secret
region = eu-west-1
endpoint_url = https://all.example.org
ca_bundle = /etc/site.pem
services = site
[services site]
ec2 =
  endpoint_url = https://ec2.example.org
`

function createHome(): string {
  const home = mkdtempSync(join(tmpdir(), 'muster-aws-'))
  onTestFinished(() => rmSync(home, { recursive: true }))
  mkdirSync(join(home, '.aws'))
  writeFileSync(join(home, '.aws/config'), CONFIG)
  return home
}

test('finds the profiles that can sign in, and says what to do about unusable ones', async () => {
  const home = createHome()
  const find = async (environment = {}, file?: string) =>
    (await findEc2Accounts({ environment, home, folder: home, file })).accounts
  const accounts = await find()
  expect(accounts.map(({ name, problem }) => [name, problem?.hint])).toEqual([
    ['default', undefined],
    ['sso', undefined],
    ['mfa', expect.stringContaining('export-credentials --profile mfa')],
    ['regionless', expect.stringContaining('aws configure set region')],
  ])
  const connection = { region: 'eu-west-1', endpoint: 'https://ec2.example.org', certificates: '/etc/site.pem' }
  expect(accounts[0]?.settings).toEqual({ ...connection, profile: 'default' })
  expect((await find({ AWS_ENDPOINT_URL: 'http://a' }))[0]?.settings['endpoint']).toBe('http://a')
  const named = await findEc2Accounts({ environment: { AWS_PROFILE: 'default' }, home, folder: home, name: 'sso' })
  expect(named.accounts.map(({ name }) => name)).toEqual(['default', 'sso'])
  expect(await find({ AWS_PROFILE: 'typo' })).toMatchObject([
    { problem: { message: 'AWS profile typo does not exist' } },
  ])
  writeFileSync(join(home, 'clouds.yaml'), 'clouds:\n  lab: {}\n')
  expect(await find({}, join(home, 'clouds.yaml'))).toEqual([])
})

test('an SSO profile without a session names the command that signs in', async () => {
  const settings = decodeSettings(EC2_FIELDS, { region: 'eu-west-1', profile: 'sso', endpoint: 'http://127.0.0.1:1' })
  const HOME = createHome()
  // The SDK's SSO provider reads the process's own environment.
  vi.stubEnv('HOME', HOME)
  onTestFinished(() => void vi.unstubAllEnvs())
  const cloud = await openEc2Cloud(settings, { clock: systemClock, environment: { HOME } })
  await expect(cloud.account(new AbortController().signal)).rejects.toMatchObject({
    code: 'auth',
    message: expect.stringContaining('SSO session'),
    hint: 'Run: aws sso login --profile sso',
  })
})
