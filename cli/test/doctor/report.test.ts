import { expect, test } from 'vitest'
import { CliError } from '../../src/cli-error.ts'
import { redact } from '../../src/files/redact.ts'
import { readTranscript, withTranscript } from '../../src/files/transcript.ts'
import { createLaptop } from '../jobs/laptop.ts'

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
