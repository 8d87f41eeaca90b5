import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { MachineFacts } from '@muster/protocol/wire/machines/pairings.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { readMachineFacts } from '@muster/vm-agent/machine/machine-facts.ts'
import { readFacts } from '@muster/vm-agent/machine/read-facts.ts'
import { Value } from 'typebox/value'
import { afterEach, beforeEach, expect, test } from 'vitest'

let root: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'muster-facts-'))
  await mkdir(join(root, 'etc'))
  await mkdir(join(root, 'usr/lib'), { recursive: true })
})

afterEach(() => rm(root, { recursive: true, force: true }))

test('a tree reports its own name and operating system, and has no address', async () => {
  await writeFile(join(root, 'etc/hostname'), 'worker7\n')
  await writeFile(join(root, 'etc/hosts'), '127.0.1.1 worker7.example.org worker7\n')
  await writeFile(join(root, 'etc/os-release'), 'ID=debian\nVERSION_ID=12\nPRETTY_NAME=Debian\n')
  const facts = await readFacts({ root })
  expect(facts).toMatchObject({
    hostname: 'worker7',
    fqdn: 'worker7.example.org',
    os: { id: 'debian', version: '12', name: 'Debian' },
    address: undefined,
    metadata: { publicKeys: [] },
  })
  expect(facts.cpus).toBeGreaterThan(0)
  expect(facts.memoryMiB).toBeGreaterThan(0)
})

test('a link that points outside the tree reveals nothing about the host', async () => {
  await symlink('/etc/os-release', join(root, 'etc/os-release'))
  await writeFile(join(root, 'usr/lib/os-release'), 'ID=inside\n')
  expect((await readFacts({ root })).os.id).toBe('inside')
})

test('an empty tree still gives facts', async () => {
  expect(await readFacts({ root })).toMatchObject({ hostname: 'localhost', fqdn: 'localhost', os: { id: '' } })
})

test("cloud keys and names come from cloud-init's files", async () => {
  await mkdir(join(root, 'run/cloud-init'), { recursive: true })
  const v1 = { instance_id: 'i-1', local_hostname: 'vm1', public_ssh_keys: ['ssh-ed25519 AAAA a@b\n', 7, 'x\ny'] }
  await writeFile(join(root, 'run/cloud-init/instance-data.json'), JSON.stringify({ v1 }))
  expect((await readFacts({ root })).metadata).toEqual({
    instanceId: 'i-1',
    localHostname: 'vm1',
    publicKeys: ['ssh-ed25519 AAAA a@b'],
  })
})

test('corrupt or huge files yield unknown facts', async () => {
  await mkdir(join(root, 'run/cloud-init'), { recursive: true })
  await writeFile(join(root, 'run/cloud-init/instance-data.json'), '{"v1":')
  await writeFile(join(root, 'etc/os-release'), `ID=big\n${'#'.repeat(2 * 1024 * 1024)}`)
  expect(await readFacts({ root })).toMatchObject({ os: { id: '' }, metadata: { publicKeys: [] } })
})

test('the running machine is read', async () => {
  const facts = await readFacts({ root: '/' })
  expect(facts.fqdn.startsWith(hostname().split('.')[0] ?? '')).toBe(true)
})

test("pairing facts stay within the protocol's limits", async () => {
  await writeFile(join(root, 'etc/hostname'), `${'h'.repeat(400)}\n`)
  await writeFile(join(root, 'etc/os-release'), `PRETTY_NAME="${'o'.repeat(500)}"\n`)
  const facts = await readMachineFacts({ clock: systemClock }, { root })
  expect([...Value.Errors(MachineFacts, facts)]).toEqual([])
  expect(Date.parse(facts.bootedAt)).toBeLessThan(systemClock.now())
})

test('reading stops when it is aborted', async () => {
  const reason = new Error('enough')
  await expect(readFacts({ root, signal: AbortSignal.abort(reason) })).rejects.toBe(reason)
})

test("a cloud-config's default account is that of the machine's cloud-init", async () => {
  await mkdir(join(root, 'etc/cloud/cloud.cfg.d'), { recursive: true })
  await writeFile(join(root, 'etc/os-release'), 'ID=debian\nVERSION_ID=13\n')
  const settings = (text: string) => `# Settings\nsystem_info:\n  default_user: ${text}\n`
  await writeFile(
    join(root, 'etc/cloud/cloud.cfg'),
    settings('{ name: debian, groups: [adm, video], sudo: [ALL=ALL] }'),
  )
  await writeFile(join(root, 'etc/cloud/cloud.cfg.d/01_site.cfg'), settings('{ name: admin, sudo: false }'))
  await writeFile(join(root, 'etc/cloud/cloud.cfg.d/02_site.cfg.old'), settings('{ name: old }'))
  const { plan } = planContext(decodeContext('#cloud-config\nusers: [default]\n'), await readFacts({ root }))
  expect(plan?.resources.filter(({ kind }) => kind === 'user' || kind === 'sudo')).toMatchObject([
    { kind: 'user', name: 'admin', groupsWhenCreated: ['adm', 'video'] },
  ])
})

test('the plan of a machine without autofs says so', async () => {
  await writeFile(join(root, 'etc/os-release'), 'ID=debian\nVERSION_ID=13\n')
  const document = decodeContext('[amiconfig]\nplugins=cvmfs\n[cvmfs]\nrepositories=sft.cern.ch\n')
  const facts = await readFacts({ root })
  const mentions = (lacksAutofs: boolean) =>
    planContext(document, { ...facts, lacksAutofs }).diagnostics.some(({ message }) => message.includes('autofs'))
  expect([mentions(true), mentions(false)]).toEqual([true, false])
})
