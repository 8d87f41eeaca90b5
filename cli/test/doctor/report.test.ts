import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { expect, test } from 'vitest'
import { checkCluster } from '../../src/clusters/definition-file.ts'
import { differenceText } from '../../src/clusters/format-difference.ts'
import { redact } from '../../src/files/redact.ts'
import { readTranscript, withTranscript } from '../../src/files/transcript.ts'
import { createLaptop } from '../laptop.ts'

test.each([
  'password: two hush words',
  '{"application_credential_secret":"a\\"hush","next":1}',
  'export AWS_SECRET_ACCESS_KEY=hush',
  'curl --token hush',
  'Get:1 http://ada:hush@proxy:3128/debian',
  'https://s3.example.org/a?X-Amz-Signature=hush',
  '-----BEGIN OPENSSH PRIVATE KEY-----\nhush',
  "Set the following 'random' passwords\n\nroot:abc\nada:hush\n",
  'joining with aB3_dE-fGhush1jK-lM_nO2pQ-rS_tU4vW-xY',
  'StoragePass=hush',
  'MYSQL_PWD=hush',
  'SECRET_KEY_BASE=hush',
  'DB_PASSWORD_PROD=hush',
  'token2: hush',
  'ONE_AUTH=ada:hush',
  'password    = hush',
  '"SecretAccessKey" : "hush"',
  '-----BEGIN PGP PRIVATE KEY BLOCK-----\nhush',
  '+ curl -fsS -u ada:hush https://example.org',
  '+ mysql -u root -phush',
  '+ echo ada:hush\n+ chpasswd',
  'usermod -p $6$salt$hush ada',
  'POST https://hooks.example.org/T1/B2/hush',
  'joining with QWERhush-ZXCVbnm_ASDFghjk-POIUytr',
  'the cloud said that hush-hush is wrong',
])('a report has nothing secret of %j', (text) => {
  expect(redact(text, { OS_PASSWORD: 'hush-hush' })).not.toContain('hush')
})

test('what explains a fault stays', () => {
  const text =
    'req-3f2b8c1e-7a4d-4e9b-b1c2-0d5e6f7a8b9c: muster-gw0123456789-machines, /var/lib/muster-gateway/coordinator/muster.db'
  expect(redact(text, {})).toBe(text)
})

test("a transcript has the steps and the error of a quiet command, but not the user's scripts", async () => {
  const { deps } = createLaptop()
  const failing = withTranscript(deps, 'muster up', async ({ terminal }) => {
    terminal.omitFromTranscript?.('mysql -phush')
    terminal.note('Runs: mysql -phush\n[0:07] Creating the network')
    throw new CliError('not-ready', 'No route')
  })
  await expect(failing).rejects.toThrow('No route')
  expect(await readTranscript(deps)).toMatch(/muster up.*Runs: \[omitted\]\n\[0:07\].*No route/s)
})

test('a transcript says what has changed in a definition, but has no values', async () => {
  const { deps } = createLaptop()
  await withTranscript(deps, 'muster up', async ({ terminal }) => {
    const changes = [['max: 2'], ['max: 2', 'license: hush'], ['max: 2', 'license: hush']]
    terminal.note(
      changes.map((details) => differenceText(terminal, { change: 'changed', subject: 'worker', details })).join('\n'),
    )
  })
  expect(await readTranscript(deps)).toContain('worker')
  expect(await readTranscript(deps)).not.toContain('hush')
})

test('a transcript quotes no line of a faulty file', async () => {
  const { deps, root, write, printed } = createLaptop()
  write({ 'lab.yaml': 'name: lab\nlicense: hush\n' })
  await withTranscript(deps, 'muster up', (recorded) => checkCluster(recorded, `${root}/lab.yaml`))
  expect(printed()).toContain('hush')
  expect(await readTranscript(deps)).not.toContain('hush')
})
