import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { signInBody } from '@muster/clouds/drivers/openstack/keystone.ts'
import { decodeCredentials } from '@muster/clouds/drivers/openstack/openstack-credentials.ts'
import { expect, onTestFinished, test } from 'vitest'
import { readCredentialsFile } from '../../../src/drivers/settings/credentials-file.ts'

/** The file that Horizon generates for an application credential. */
const CLOUDS_YAML = `# This is a clouds.yaml file
clouds:
  openstack:
    auth:
      auth_url: https://cloud.example:5000
      application_credential_id: "0a1b"
      application_credential_secret: "hush"
    regions:
    - RegionOne
    region_name: "RegionOne"
    interface: "public"
    identity_api_version: 3
    auth_type: "v3applicationcredential"
`

const OPENRC = `#!/usr/bin/env bash
export OS_AUTH_URL=https://cloud.example:5000/v3/
export OS_PROJECT_ID=77aa
export OS_PROJECT_NAME="physics"
export OS_USER_DOMAIN_NAME="Default"
export OS_USERNAME='alice'
export OS_PASSWORD="hush hush"
`

test('an application credential is read from clouds.yaml', () => {
  const credentials = decodeCredentials(CLOUDS_YAML, undefined, 'clouds.yaml')
  expect(credentials).toMatchObject({ authUrl: 'https://cloud.example:5000/v3', region: 'RegionOne' })
  expect(signInBody(credentials)).toEqual({
    auth: { identity: { methods: ['application_credential'], application_credential: { id: '0a1b', secret: 'hush' } } },
  })
})

test('a user name and password are read from an openrc file', () => {
  const credentials = decodeCredentials(OPENRC, undefined, 'openrc')
  const user = { name: 'alice', domain: { name: 'Default' }, password: 'hush hush' }
  expect(signInBody(credentials)).toEqual({
    auth: { identity: { methods: ['password'], password: { user } }, scope: { project: { id: '77aa' } } },
  })
  expect(JSON.stringify(credentials)).not.toContain('hush')
})

test.each([
  [
    OPENRC.replace('"hush hush"', '$OS_PASSWORD_INPUT'),
    undefined,
    'OS_PASSWORD or OS_APPLICATION_CREDENTIAL_ID is missing',
  ],
  [CLOUDS_YAML, 'other', 'has no cloud other'],
  [CLOUDS_YAML.replace('https:', 'ftp:'), undefined, 'must be an http or https URL'],
  ['hush: [', undefined, 'is neither YAML nor an openrc file'],
  ['', undefined, 'has no cloud to use by default'],
])('errors about incomplete credentials do not quote the secret: %#', (text, cloud, message) => {
  const decode = () => decodeCredentials(text, cloud, 'file')
  expect(decode).toThrow(message)
  expect(decode).not.toThrow('hush')
})

test('rejects a file that other users can read', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-credentials-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'clouds.yaml')
  writeFileSync(path, CLOUDS_YAML, { mode: 0o644 })
  await expect(readCredentialsFile(path)).rejects.toMatchObject({ code: 'invalid', hint: `Run: chmod 600 ${path}` })
  chmodSync(path, 0o600)
  expect(await readCredentialsFile(path)).toBe(CLOUDS_YAML)
})
