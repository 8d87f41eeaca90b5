import { linkSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openCredentialFinder } from '@muster/jobs/laptop/credential-files.ts'
import { listProjectFiles } from '@muster/jobs/laptop/project-files.ts'
import { expect, test } from 'vitest'
import { readNewPassphrase } from '../../src/auth/read-secret.ts'
import { readParameterOptions } from '../../src/contexts/parameters.ts'
import { createLaptop } from '../laptop.ts'

test.each([
  ...['clouds.yaml', 'sub/Secure.yml', '.clouds.yaml.swp', 'lab-openrc.sh', '.aws/config', '.env', 'secret-key'].map(
    (name) => [name, 'x'],
  ),
  ['renamed', 'clouds:\n  a:\n    auth:\n      password: x\n'],
  ['env.sh', 'export OS_APPLICATION_CREDENTIAL_SECRET="x"'],
  ['rc.csh', 'setenv OS_PASSWORD abc'],
  ['rc.fish', 'set -g --export AWS_SECRET_ACCESS_KEY "abc"'],
  ['rc.ps1', "$Env:OS_PASSWORD = 'abc'"],
  ['user.ps1', '[Environment]::SetEnvironmentVariable("OS_TOKEN", "abc", "User")'],
  ['rc.py', 'os.environ["OS_PASSWORD"] = "abc"'],
  ['aws', '[default]\naws_secret_access_key = x\n'],
  ['cs', '[a]\nendpoint = https://a\nkey = x\nsecret = y\n'],
  ['ci', `mst_${'a'.repeat(43)}\n`],
  ['enroll', `mse_${'a'.repeat(43)}.pin\n`],
  ['access.json', `{"clientKey":"mck_acc_${'a'.repeat(26)}.x"}`],
  ['node', `[muster]\ntoken = ${'a'.repeat(32)}\n`],
  ['worker.yaml', '#cloud-config\npassword: hunter2hunter2\n'],
  ['tls', '-----BEGIN EC PRIVATE KEY-----'],
])('%s is copied only if the user names it', async (name, text) => {
  const { root, write, upload } = createLaptop()
  write({ [`local/${name}`]: text, 'local/.musterignore': '!*\n' })
  const { credentials, stamps } = await upload()
  expect(credentials).toEqual([name])
  expect(stamps.has(name)).toBe(false)
  expect((await upload([join(root, 'local', name)])).stamps.has(name)).toBe(true)
})

const SECRET_LINE = 'export OS_PASSWORD=abc\r\n'
const utf16 = (text: string) => Buffer.from(text, 'utf16le')

test.each([
  ['UTF-16', utf16(`\ufeff${SECRET_LINE}`)],
  ['big-endian UTF-16', utf16(`\ufeff${SECRET_LINE}`).swap16()],
  ['UTF-16 without a byte order mark', utf16(SECRET_LINE).swap16()],
  ['UTF-16 appended to UTF-8', Buffer.concat([Buffer.from('A=1\n'), utf16(SECRET_LINE)])],
  ['Windows-1252', Buffer.from(`# Z\xfcrich\n${SECRET_LINE}`, 'latin1')],
])('a credential in %s is found', async (_, bytes) => {
  const { root, write, upload } = createLaptop()
  write({ 'local/data': '1' })
  writeFileSync(join(root, 'local/settings'), bytes)
  expect((await upload()).credentials).toEqual(['settings'])
})

test('.musterignore is obeyed in UTF-16, and stops the upload if its encoding is unknown', async () => {
  const { root, write, upload } = createLaptop()
  write({ 'local/Gehälter': '1' })
  writeFileSync(join(root, 'local/.musterignore'), utf16('\ufeffa\rGehälter\r').swap16())
  expect((await upload()).stamps.has('Gehälter')).toBe(false)
  writeFileSync(join(root, 'local/.musterignore'), 'a\nGehälter\n', 'latin1')
  await expect(upload()).rejects.toThrow('.musterignore is not UTF-8: line 2')
})

test('a bare password is recognized by a variable, an earlier use, or a link', async () => {
  const { root, deps, write, upload } = createLaptop({ ONE_AUTH: 'a' })
  write({ 'local/a': '1', 'local/b': '2', 'local/c': '3', 'local/d': '4', '.one/one_auth': '5', 'local/data': '6' })
  await readNewPassphrase(deps, join(root, 'local/b'))
  write({ 'local/f': '# values' })
  await readParameterOptions(deps, '', { parameters: join(root, 'local/f') })
  symlinkSync('c', join(root, 'local/clouds.yaml'))
  symlinkSync('../local/d', join(root, '.one/other'))
  linkSync(join(root, '.one/one_auth'), join(root, 'local/e'))
  expect((await upload()).credentials).toEqual(['a', 'b', 'c', 'd', 'e', 'f'])
})

test('a copy of a credential is left out, and so is an empty one', async () => {
  const { write, upload } = createLaptop()
  write({ 'local/.env': 'A=1', 'local/settings': 'A=1', 'local/clouds.yaml': '' })
  expect((await upload()).credentials).toEqual(['.env', 'clouds.yaml', 'settings'])
})

test('a file that the cluster has is searched again if it has changed, or was only allowed once', async () => {
  const { root, deps, write, upload } = createLaptop()
  const key = '-----BEGIN EC PRIVATE KEY-----'
  const edit = (text: string) => {
    write({ 'local/edited': text })
    utimesSync(join(root, 'local/edited'), 0, 0)
    return statSync(join(root, 'local/edited'), { bigint: true }).ctimeNs
  }
  const changedAt = edit('x'.repeat(key.length))
  write({ 'local/allowed': key })
  const { versions: synced } = await upload([join(root, 'local/allowed')])
  // The kernel's clock for files advances only every few milliseconds.
  while (edit(key) === changedAt);
  const { credentials } = listProjectFiles(join(root, 'local'), await openCredentialFinder(deps), { synced })
  expect(credentials).toEqual(['allowed', 'edited'])
})

test('code and data that only mention credentials are copied', async () => {
  const { write, upload } = createLaptop()
  write({
    'local/s3.py': 'aws_secret_access_key = os.environ["AWS_SECRET_ACCESS_KEY"]',
    'local/job.sh': 'export OS_PASSWORD="$1"',
    'local/job.csh': '# First set OS_PASSWORD to yours.\nsetenv OS_PASSWORD "$1"',
    'local/job.fish': 'set -x OS_PASSWORD (read -s)',
    'local/job.ps1': '$env:OS_PASSWORD = Read-Host',
    'local/lab.yaml': 'clouds: [a]\nbackup:\n  password: x\n',
    'local/tokenizer.json': '{}',
    'local/worker.yaml': `#cloud-config\npackages: [jq]\n${'#\n'.repeat(2 ** 20)}`,
    'local/clouds.csv': '1',
    'local/id_ed25519.pub': 'ssh-ed25519 A',
  })
  expect(await upload()).toMatchObject({ credentials: [], fileCount: 10 })
})

test('a file that the cluster has is left out once it is used as a credential', async () => {
  const { root, deps, write, upload } = createLaptop()
  write({ 'local/words': 'correct horse' })
  const { versions: synced } = await upload()
  await readNewPassphrase(deps, join(root, 'local/words'))
  const { credentials } = listProjectFiles(join(root, 'local'), await openCredentialFinder(deps), { synced })
  expect(credentials).toEqual(['words'])
})
