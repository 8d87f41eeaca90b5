import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { startMuster } from '../program.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import { runWithKills } from './kill-run.ts'
import { type KillCloud, type KillWorld, startKillWorld } from './kill-world.ts'

let world: KillWorld | undefined
beforeAll(async () => {
  world = await startKillWorld()
})
afterAll(() => world?.[Symbol.asyncDispose]())

function started(): KillWorld & { readonly north: KillCloud; readonly south: KillCloud } {
  const [north, south] = world?.clouds ?? []
  if (world === undefined || north === undefined || south === undefined) throw new Error('nothing was started')
  return { ...world, north, south }
}

// Between them, these seeds kill each agent, a machine and the coordinator.
test.each([4, 8])(
  'whatever is killed, a cluster reaches its desired state and can be deleted (seed %i)',
  async (seed) => {
    const steps = await runWithKills(started(), seed)
    expect(steps.map(({ step }) => step)).toEqual(['deploy', 'change', 'delete'])
  },
  // The run detects stalls itself.
  1_800_000,
)

test('no instance record remains in the journal; if the journal is corrupt, the agent refuses to start and prints the next step', async () => {
  const { here, program } = started().south
  await program().stop()
  const path = join(here.folder, 'state', cloudIdOf(here.folder), 'journal.db')
  const journal = openJournal(path)
  expect(journal.load().records.size).toBe(0)
  journal.close()
  const whole = readFileSync(path)
  writeFileSync(path, whole.fill('X', 4096))
  const ended = await here.command('run')
  expect(ended.code).not.toBe(0)
  expect(ended.stderr).toContain('journal.db is damaged')
  expect(ended.stderr).toContain('Restore it from a backup')
})

test('two agents with the same key detect each other, and both report it', async () => {
  const { api, north } = started()
  const folder = mkdtempSync(join(tmpdir(), 'muster-copy-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  cpSync(join(north.here.folder, 'state'), join(folder, 'state'), { recursive: true })
  const config = join(folder, 'cloud-agent.conf')
  const text = readFileSync(join(north.here.folder, 'cloud-agent.conf'), 'utf8')
    .replace(/^state = .*$/m, `state = ${join(folder, 'state')}`)
    .replace(/^listen = .*$/m, `listen = /ip4/127.0.0.1/tcp/${await freePort()}`)
  writeFileSync(config, text)
  const copy = startMuster('muster-cloud-agent', ['run', '--config', config])
  onTestFinished(async () => void (await copy.stop()))
  const warning = 'another agent is using the same key'
  const haveBothReported = () => [copy, north.program()].every((one) => (one.stdout() + one.stderr()).includes(warning))
  await until('both to say so', () => haveBothReported() || undefined)
  await until('the owner to see it', async () => {
    const [shown] = (await api.clouds.list({ name: north.name })).items
    return shown?.report?.problems.find(({ code }) => code === 'other-agent')
  })
}, 300_000)

function cloudIdOf(folder: string): string {
  const text = readFileSync(join(folder, 'state/enrollment.json'), 'utf8')
  return (JSON.parse(text) as { readonly agent: { readonly cloudId: string } }).agent.cloudId
}
