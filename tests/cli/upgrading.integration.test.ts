import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UPGRADE_NOTES } from '@muster/protocol/release/upgrade-notes.ts'
import { expect, onTestFinished, test } from 'vitest'
import { PROJECT_ROOT, runMuster } from '../program.ts'
import { RELEASES } from '../releases/releases.ts'
import { runHere } from './harness/in-process-cli.ts'

const SERVER = 'http://127.0.0.1:20001'

async function createHome(): Promise<string> {
  const home = await mkdtemp(join(tmpdir(), 'muster-upgrading-'))
  onTestFinished(() => rm(home, { recursive: true, force: true }))
  return home
}

const lastLineOf = (text: string) => text.trimEnd().split('\n').at(-1)

test('the changelog has upgrade steps for each release, and for the next', async () => {
  const [, ...sections] = (await readFile(join(PROJECT_ROOT, 'CHANGELOG.md'), 'utf8')).split(/^## /m)
  const versions = RELEASES.map(({ version }) => version).toReversed()
  expect(sections.map((section) => /^\S+/.exec(section)?.[0])).toEqual(['Unreleased', ...versions])
  for (const section of sections) expect(section).toContain('\n### Upgrading\n')
})

test.each([
  ['token list', 'Did you mean'],
  ['notify', '--help'],
  ['up --open-ports', "unknown option '--open-ports'"],
  ['up --dry-rum', 'Did you mean --dry-run?'],
])('"muster %s" ends by pointing to the changelog', async (line, help) => {
  const { code, stderr } = await runHere(line.split(' '))
  expect([code, lastLineOf(stderr)]).toEqual([64, UPGRADE_NOTES])
  expect(stderr).toContain(help)
})

test.each(['muster-agent', 'muster-cloud-agent', 'muster-coordinator'] as const)(
  'an unknown command of %s does so too',
  { tags: ['slow'] },
  async (program) => {
    const { stderr } = await runMuster(program, ['doktor'])
    expect([stderr.includes('Did you mean doctor?'), lastLineOf(stderr)]).toEqual([true, UPGRADE_NOTES])
  },
)

test('a removed key stops "muster up", which points to the changelog', async () => {
  const home = await createHome()
  const file = join(home, 'pilots.yaml')
  const services = 'services: [{ name: worker, type: scalable, max: 3, vacuum: true }]'
  await writeFile(
    file,
    `apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: pilots }\n${services}\nclouds: [{ agent: a }]\n`,
  )
  const { stderr } = await runHere(['up', file, '--dry-run'], { env: { HOME: home } })
  expect(stderr).toContain('Unknown key "vacuum"')
  expect(lastLineOf(stderr)).toContain(UPGRADE_NOTES)
})

test.each([
  ['0.4.0', 'outdated-coordinator'],
  ['0.5.0', 'bad-response'],
])('a response of a coordinator of %s that is not understood is reported as %s', async (version, code) => {
  const meta = {
    name: 'muster',
    version,
    apiVersions: ['v2'],
    apiBase: '/api/v2',
    url: SERVER,
    isRegistrationOpen: false,
  }
  const env = { HOME: await createHome(), MUSTER_SERVER: SERVER, MUSTER_TOKEN: 'token' }
  const { stderr } = await runHere(['machine', 'list'], { env, fetch: async () => Response.json(meta) })
  expect(stderr).toContain(`error[${code}]`)
  expect(stderr.includes('"muster up" does that')).toBe(version === '0.4.0')
})

test('the cloud "local" of 0.4.0 names its replacement, also when its coordinator has stopped', async () => {
  const home = await createHome()
  const replacement = '"muster up --cloud ssh://localhost" replaces it'
  expect((await runHere(['up', '--cloud', 'local', '--dry-run'], { env: { HOME: home } })).stderr).toContain(
    replacement,
  )

  const localPorts = { agent: 20_000, pages: 20_001, api: 20_002, mesh: 20_003 }
  const record = { id: 'gw0123456789', cloudName: 'local', phase: 'ready', hasCoordinator: true, hostKeys: [] }
  const folder = join(home, '.config/muster/gateways')
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, `${record.id}.json`), JSON.stringify({ ...record, server: SERVER, localPorts }), {
    mode: 0o600,
  })
  const env = { HOME: home, MUSTER_SERVER: SERVER, MUSTER_TOKEN: 'token' }
  const fetch = () => Promise.reject(new TypeError('fetch failed'))
  for (const command of ['status', 'up', 'down'])
    expect((await runHere([command, 'lab'], { env, fetch })).stderr, command).toContain(replacement)
})
