import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { parseDocument } from 'yaml'
import { PROJECT_ROOT } from '../program.ts'
import { until } from '../until.ts'
import { readBed } from './bed.ts'
import { type ClusterWorld, startClusterWorld } from './cluster-world.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { type ClusterMachine, lxc, machinesOf, runIn } from './machines.ts'

/* The ready-made Slurm cluster on one cloud of containers, which all mount the home's volume instead of NFS. */

const LONG = { timeoutMs: 900_000, everyMs: 2000 }
const WORKER = 'worker-cloud-a-0'

const bed = readBed()
let world: ClusterWorld
let laptop: Laptop
let file: string

const asEmmy = (command: string) => laptop.run('lab', command)

beforeAll(async () => {
  world = await startClusterWorld(bed, (line) => process.stdout.write(`${line}\n`))
  laptop = createLaptop(world)
  await laptop.generateKey('id_ed25519')
  const definition = parseDocument(readFileSync(join(PROJECT_ROOT, 'clusters/library/slurm.yaml'), 'utf8'))
  definition.setIn(['metadata', 'name'], 'lab')
  definition.setIn(['services', 0, 'volumes', 0, 'sizeGiB'], 1)
  definition.setIn(['services', 1, 'flavor', 'cpus'], 1)
  definition.setIn(['services', 1, 'idleSeconds'], 3600)
  definition.set('clouds', [{ agent: 'cloud-a' }])
  definition.set('users', [{ name: 'emmy', keys: [await laptop.generateKey('emmy')] }])
  file = world.file('lab.yaml', definition.toString())
})
afterAll(() => world?.[Symbol.asyncDispose]())

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => {
    process.stdout.write(`${await world.muster('status', 'lab').catch(String)}\n`)
    for (const one of await machinesOf(world, 'lab')) {
      const logs = await runIn(bed, one, 'findmnt /home; journalctl --lines=60 --no-pager').catch(String)
      process.stdout.write(`--- ${one.name}\n${logs}\n`)
    }
  })
})

test('a job reads and writes the home on the volume, as its owner', async () => {
  await deploy()
  await world.muster('cluster', 'ssh-config', 'lab', '--user', 'emmy')
  await asEmmy(`echo input >data; sbatch --wait --output=log --wrap 'cat data; hostname; test -w /scratch'`)
  expect(await asEmmy('cat log; stat -c %U log /srv/home/home/emmy/log')).toBe(`input\n${WORKER}\nemmy\nemmy`)
  await plainSsh('accept-new')
})

test("an ordinary user can read none of the head's state, although the workers have its volume", async () => {
  const search = 'cd /mnt/muster/*/state && ls && { find . -type f -readable 2>/dev/null; true; }'
  for (const host of ['lab', `${WORKER}.lab`]) expect(await laptop.run(host, search), host).toBe('slurm\nssh')
})

test('a restarted worker has the home again', async () => {
  const { instance = '' } = await machine(WORKER)
  expect((await lxc(bed, ['restart', instance, '--project', 'cloud-a'])).code).toBe(0)
  const read = async () => (await laptop.ssh(`${WORKER}.lab`, 'pidof -q slurmd && cat data')).stdout || undefined
  expect(await until('the worker', read, LONG)).toBe('input\n')
})

test("a removed user's running and pending jobs are canceled", async () => {
  await world.muster('cluster', 'user', 'add', 'lab', 'ada', '--key', await laptop.generateKey('ada'))
  await world.muster('cluster', 'ssh-config', 'lab', '--user', 'ada', '--host', 'lab-ada')
  const jobs = `sbatch --wrap 'touch started; sleep 9000'; sbatch --hold --wrap true`
  await laptop.run('lab-ada', `${jobs}; timeout 600 sh -c 'until [ -e started ]; do sleep 1; done'`)
  await world.muster('cluster', 'user', 'remove', 'lab', 'ada', '--yes')
  expect(await asEmmy('squeue --noheader --states=PENDING,RUNNING')).toBe('')
  expect((await laptop.ssh(`${WORKER}.lab`, 'pgrep --uid ada')).code).toBe(1)
})

test('a job writes on while the head is replaced, and plain ssh recognizes the new head', async () => {
  await asEmmy(`sbatch --output=long --wrap 'echo before; until [ -e go ]; do sleep 1; done; echo after'`)
  await asEmmy(`timeout 600 sh -c 'until [ -s long ]; do sleep 1; done'`)
  const old = await machine('head-0')
  // Slurm saves its state a few seconds after each change.
  const saved = 'grep -qa long /srv/home/state/slurm/slurmctld/job_state'
  await runIn(bed, old, `timeout 60 sh -c 'until ${saved}; do sleep 1; done'`)
  expect((await lxc(bed, ['delete', '--force', old.instance ?? '', '--project', 'cloud-a'])).code).toBe(0)
  const isReplaced = async () => {
    const next = await machine('head-0').catch(() => undefined)
    return (next?.instance !== old.instance && next?.context?.state === 'configured') || undefined
  }
  await until('a new head', isReplaced, LONG)
  await plainSsh('yes')
  expect(await asEmmy(`touch go; timeout 600 sh -c 'until grep -q after long; do sleep 1; done'; cat long`)).toBe(
    'before\nafter',
  )
})

test('deleted and deployed again, it has her files and the same host key', async () => {
  await world.muster('down', 'lab', '--yes')
  await deploy()
  await plainSsh('yes')
  expect(await asEmmy('stat -c %U data; cat data')).toBe('emmy\ninput')
})

async function deploy(): Promise<void> {
  await world.muster('up', file, '--yes')
}

/** Logs in without Muster's settings, as if the head kept its address, and remembers or checks its host key. */
async function plainSsh(checking: 'accept-new' | 'yes'): Promise<void> {
  const { addresses } = await machine('head-0')
  const options = ['-F', 'none', '-o', 'HostKeyAlias=head', '-o', `StrictHostKeyChecking=${checking}`]
  const { code, stderr } = await laptop.ssh(...options, '-i', '.ssh/emmy', `emmy@${addresses.at(-1)}`, 'true')
  expect(code, stderr).toBe(0)
}

async function machine(name: string): Promise<ClusterMachine> {
  const found = (await machinesOf(world, 'lab')).find((one) => one.name === name && one.phase === 'joined')
  if (found === undefined) throw new Error(`there is no ${name}`)
  return found
}
