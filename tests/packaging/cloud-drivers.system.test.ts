import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { EC2_KEY, EC2_TYPE, startEc2Server } from '../clouds/fakes/ec2-server.ts'
import { startProgram } from '../program.ts'

let program = ''
beforeAll(async () => {
  program = (await cachedBuild({ name: 'muster-cloud-agent' })).file
}, 300_000)

/** Runs the shipped agent's `doctor` and returns its result for the credentials. */
async function credentialsOf(driver: string, section: readonly string[], secrets: string) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-driver-'))
  try {
    const [config, credentials] = [join(folder, 'agent.conf'), join(folder, 'credentials')]
    writeFileSync(credentials, secrets, { mode: 0o600 })
    const lines = [`driver = ${driver}`, `state = ${join(folder, 'state')}`, `[${driver}]`, ...section]
    writeFileSync(config, [...lines, `credentials = ${credentials}`, ''].join('\n'))
    const { stdout, stderr } = await startProgram(program, ['doctor', '--json', '--config', config]).ended
    const { checks } = JSON.parse(stdout || stderr) as { checks: { name: string; isOk: boolean; message: string }[] }
    return checks.find(({ name }) => name === 'credentials')
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Nothing listens there. */
const NOWHERE = 'http://127.0.0.1:1'
const OPENSTACK = `clouds:
  here:
    auth: { auth_url: '${NOWHERE}', username: a, password: b, project_name: c, user_domain_name: d }
`

test.each([
  ['openstack', [], OPENSTACK],
  ['opennebula', [`endpoint = ${NOWHERE}`], 'user:password'],
  ['cloudstack', [`endpoint = ${NOWHERE}`], 'apikey = a\nsecretkey = b\n'],
] as const)(
  'the shipped agent calls %s',
  async (driver, section, secrets) => {
    expect(await credentialsOf(driver, section, secrets)).toMatchObject({
      isOk: false,
      message: expect.stringContaining('127.0.0.1'),
    })
  },
  300_000,
)

test('the shipped agent calls EC2, whose library is bundled separately', async () => {
  const server = await startEc2Server()
  try {
    const section = ['region = eu-west-1', `endpoint = ${server.url}`, `flavors = ${EC2_TYPE}`]
    const secrets = `aws_access_key_id = ${EC2_KEY.id}\naws_secret_access_key = ${EC2_KEY.secret}\n`
    expect(await credentialsOf('ec2', section, secrets)).toMatchObject({ isOk: true })
  } finally {
    await server.close()
  }
}, 300_000)

test('the shipped agent carries the VM agent', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-carried-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const config = join(folder, 'agent.conf')
  writeFileSync(config, `driver = openstack\nstate = ${folder}\n[openstack]\ncredentials = /nonexistent\n`)
  expect((await startProgram(program, ['doctor', '--config', config]).ended).stdout).toMatch(/^ok +vm-agent /m)
  const [name = ''] = readdirSync(join(folder, 'vm-agent'))
  const served = readFileSync(join(folder, 'vm-agent', name))
  expect(served.equals(readFileSync((await cachedBuild()).file))).toBe(true)
}, 300_000)
