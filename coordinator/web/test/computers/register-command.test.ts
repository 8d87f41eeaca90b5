import { expect, test } from 'vitest'
import { registerCommand, systemOf } from '../../src/computers/register-command.ts'

const SERVER = 'https://muster.example.org'
const EXECUTABLE = { name: 'muster', sha256: 'aa' }
const FILES = [EXECUTABLE, { name: 'muster-cli.tgz', sha256: 'bb' }]

test.each([
  ['X11; Linux x86_64', `${SERVER}/install/cli.sh | sh -s vm register`],
  ['Macintosh; Intel Mac OS X 10_15_7', `${SERVER}/install/cli.sh | sh -s vm register`],
  ['Windows NT 10.0; Win64; x64', `npm install --global ${SERVER}/dist/sha256/bb && muster vm register`],
])('a visitor on %s gets a command that also installs the CLI', (userAgent, expected) => {
  expect(registerCommand(systemOf(userAgent), SERVER, FILES).command).toContain(expected)
})

test('no download is promised that would fail', () => {
  const withoutDownload = { command: expect.stringMatching(/^muster vm/), note: expect.stringContaining('no download') }
  expect(registerCommand('macOS', SERVER, [EXECUTABLE])).toEqual(withoutDownload)
  expect(registerCommand('Linux', `${SERVER}/pin/${'a'.repeat(43)}`, FILES)).toEqual(withoutDownload)
})
