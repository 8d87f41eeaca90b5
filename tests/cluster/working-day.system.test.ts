import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NetworkStatus } from '@muster/clusters/status/network-status.ts'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { parseDocument } from 'yaml'
import { PRIVATE_SUBNET, routerOf } from '../clouds/lxd/private-networks.ts'
import { PROJECT_ROOT } from '../program.ts'
import { inNamespace } from '../rig/namespaces.ts'
import { until } from '../until.ts'
import { gatewayOf, readBed } from './bed.ts'
import { type ClusterWorld, startClusterWorld } from './cluster-world.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { type ClusterMachine, instancesOf, lxc, machinesOf, runIn } from './machines.ts'

/*
 * A day on the ready-made Slurm cluster. Alice deploys it, and Emmy, an ordinary user, works on it over ssh. The workers
 * of both clouds are behind NAT and have the same private addresses; only the head is public. The images are stock.
 *
 * Unprivileged containers cannot mount NFS, so /home is a folder that the clouds have already mounted. The `real-kernel`
 * test covers NFS. The head's state is on a real volume.
 */

/** Far more than an idle host needs, so that a slow one does not fail. */
const LONG = { timeoutMs: 900_000, everyMs: 2000 }
/** Reads its input from the folder it was submitted in, and waits for a signal so that its log can be read meanwhile. */
const ANALYSIS = `#!/bin/sh
#SBATCH --job-name=analysis
echo "started on $(hostname) as $(id -un)"
until [ -e proceed ]; do sleep 0.5; done
sort -n ../input.txt > "result-$SLURM_JOB_ID.txt"
`
const WORKERS = ['worker-cloud-a-0', 'worker-cloud-b-0']

const bed = readBed()
let world: ClusterWorld
let laptop: Laptop
const keys = new Map<string, string>()
/** Emmy's uid, and the id of her first job. */
const first = { uid: '', job: '' }

const asEmmy = (command: string) => laptop.run('lab', command)
const asAlice = (command: string) => laptop.run('lab-admin', command)

beforeAll(async () => {
  world = await startClusterWorld(bed, (line) => process.stdout.write(`${line}\n`))
  laptop = createLaptop(world)
  await laptop.generateKey('id_ed25519')
  for (const name of ['emmy', 'ada', 'grace']) keys.set(name, await laptop.generateKey(name))
})
afterAll(() => world?.[Symbol.asyncDispose]())

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => {
    for (const text of ['events', 'explain', 'network', 'show'])
      process.stdout.write(`${await world.muster('cluster', text, 'lab').catch(String)}\n`)
    const logs = 'sinfo --Node --long; squeue --all; muster-agent network; journalctl --lines=60 --no-pager'
    for (const machine of await machinesOf(world, 'lab'))
      process.stdout.write(`--- ${machine.name}\n${await runIn(bed, machine, logs).catch(String)}\n`)
  })
})

test('the ready-made cluster is deployed, and ssh works without a question', async () => {
  await deploy(['emmy'])
  await world.muster('cluster', 'ssh-config', 'lab', '--user', 'emmy')
  await world.muster('cluster', 'ssh-config', 'lab', '--host', 'lab-admin')
  expect(await asEmmy('echo $(id -un) $(hostname) $PWD')).toBe('emmy head-0 /home/emmy')
  first.uid = await asEmmy('id -u')
  expect(await asAlice('sudo -n id -u')).toBe('0')
  expect((await laptop.ssh('lab', 'sudo -n true')).code).toBe(1)
})

test('she copies a project, submits it from a subfolder, follows its log and gets the results', async () => {
  mkdirSync(join(world.home, 'project/run'), { recursive: true })
  writeFileSync(join(world.home, 'project/input.txt'), '3\n10\n2\n')
  writeFileSync(join(world.home, 'project/run/analysis.sh'), ANALYSIS)
  await laptop.rsync('project', 'lab:')
  first.job = await submit('cloud-a')
  expect(await logOf(first.job)).toBe('started on worker-cloud-a-0 as emmy')
  await asEmmy('touch project/run/proceed')
  expect(await endOf(first.job)).toBe('emmy|analysis|COMPLETED|worker-cloud-a-0')
  await laptop.rsync('lab:project/', 'project')
  expect(readFileSync(join(world.home, `project/run/result-${first.job}.txt`), 'utf8')).toBe('2\n3\n10\n')
})

test('with the coordinator dead, jobs run in both clouds, on workers with the same private address', async () => {
  await world.coordinator.kill()
  const jobs = [await submit('cloud-a'), await submit('cloud-b')]
  expect([await endOf(jobs[0]), await endOf(jobs[1])]).toEqual(WORKERS.map((name) => `emmy|analysis|COMPLETED|${name}`))
  const workers = (await machinesOf(world, 'lab')).filter(({ name }) => WORKERS.includes(name))
  expect(workers.map(({ addresses }) => addresses)).toEqual([[`${PRIVATE_SUBNET}.2`], [`${PRIVATE_SUBNET}.2`]])
})

test('the workers reach each other by name across the clouds, and ssh reaches them through the head', async () => {
  const [near, far] = WORKERS
  const banner = `bash -c 'head -n 1 < /dev/tcp/${far}/22'`
  expect(await laptop.run(`${near}.lab`, `timeout 60 ${banner}`)).toMatch(/^SSH-2\.0-/)
  expect(await laptop.run(`${far}.lab`, 'echo $(id -u) $(hostname)')).toBe(`${first.uid} ${far}`)
  const link = await until('the path to be measured', async () => {
    const { links } = JSON.parse(await world.musterJson('status', 'lab', '--network', '--json')) as NetworkStatus
    return links.find(({ clouds, mtu }) => clouds.join() === 'cloud-a,cloud-b' && mtu !== undefined)
  })
  expect(link).toMatchObject({ path: 'public', latencyMs: expect.any(Number) })
})

test('a job carries on when the routers forget their NAT mappings', async () => {
  await asEmmy('rm project/run/proceed')
  const job = await submit('cloud-b')
  await logOf(job)
  // Masquerading drops an interface's connections when it goes down.
  for (const { name } of bed.clouds) {
    const restart =
      'route=$(ip route show default); ip link set uplink down; ip link set uplink up; ip route replace $route'
    inNamespace(routerOf(gatewayOf(bed), name), restart)
  }
  await asEmmy('touch project/run/proceed')
  expect(await endOf(job)).toMatch(/COMPLETED/)
  expect(await asEmmy('srun --quiet --constraint=cloud-b hostname')).toBe('worker-cloud-b-0')
})

test('users are added, one at the front of the list, and no uid changes and nothing restarts', async () => {
  await world.coordinator.start()
  const daemons = () => onAllMachines('pgrep -x "slurmctld|slurmd|munged"')
  const before = await daemons()
  await deploy(['ada', 'emmy'])
  await world.muster('cluster', 'user', 'add', 'lab', 'grace', '--key', keys.get('grace') ?? '')
  const ids = new Set(await onAllMachines('id -u emmy; id -u ada; id -u grace; id -u alice'))
  expect([...ids]).toEqual([expect.stringMatching(new RegExp(`^${first.uid}\n`))])
  expect(new Set([...ids].join().split('\n')).size).toBe(4)
  expect(await daemons()).toEqual(before)

  await world.muster('cluster', 'ssh-config', 'lab', '--user', 'ada', '--host', 'lab-ada')
  const job = `srun --quiet --constraint=cloud-b sh -c 'touch mine; stat -c %U mine; sudo -n true 2>/dev/null || echo no sudo'`
  expect(await laptop.run('lab-ada', job)).toBe('ada\nno sudo')
  expect((await laptop.ssh('lab-ada', 'touch /home/emmy/project/x')).code).toBe(1)
  await world.muster('cluster', 'user', 'remove', 'lab', 'ada', '--yes')
  expect((await laptop.ssh('lab-ada', 'true')).code).toBe(255)
})

test('a destroyed head is replaced: its job carries on, ssh does not warn, and sacct remembers', async () => {
  await asEmmy('rm project/run/proceed')
  const job = await submit('cloud-b')
  await logOf(job)
  const { instance = '', cloud } = await head()
  // Slurm saves its state up to 5 s after a change, and a job that is not in that state is lost with the head.
  await asEmmy(`scontrol update JobId=${job} Comment=has-started`)
  const saved = 'grep -qa has-started "$(scontrol show config | sed -n "s/^StateSaveLocation *= //p")/job_state"'
  await asAlice(`sudo timeout 60 sh -c 'until ${saved}; do sleep 1; done'`)
  expect((await lxc(bed, ['delete', '--force', instance, '--project', cloud])).code).toBe(0)
  await until(
    'a new head',
    async () => {
      const next = await head().catch(() => undefined)
      return (next?.instance !== instance && next?.context?.state === 'configured') || undefined
    },
    LONG,
  )
  await until('ssh to reach it', async () => (await laptop.ssh('lab', 'true')).code === 0 || undefined)
  await asEmmy('touch project/run/proceed')
  expect(await endOf(job)).toBe('emmy|analysis|COMPLETED|worker-cloud-b-0')
  expect(await asEmmy(`grep -c started project/run/slurm-${job}.out`)).toBe('1')
  expect(await endOf(first.job)).toMatch(/COMPLETED/)
  expect(await asEmmy('srun --quiet --constraint=cloud-b hostname')).toMatch(/^worker-cloud-b-/)
})

test('the cluster is deleted, and its volume stays', async () => {
  expect(await world.muster('down', 'lab', '--yes')).toContain('lab.home')
  expect(await instancesOf(bed)).toEqual([])
  expect(await customVolumes()).toHaveLength(1)
  expect(await world.muster('volume', 'list')).toContain('lab.home')
})

test('deployed again with its users in another order, it has the files, their owners and the old jobs', async () => {
  await deploy(['grace', 'emmy'])
  expect(await asEmmy('sinfo --noheader --Node --format=%N')).toBe('')
  expect(await asEmmy(`stat -c '%U %u' project/run/result-${first.job}.txt`)).toBe(`emmy ${first.uid}`)
  expect(await endOf(first.job)).toMatch(/^emmy\|analysis\|COMPLETED/)
  const job = await submit('cloud-b')
  expect(Number(job)).toBeGreaterThan(Number(first.job))
  expect(await endOf(job)).toMatch(/COMPLETED/)
})

test('deleting the cluster and then its volume leaves nothing in the clouds', async () => {
  await world.muster('down', 'lab', '--yes')
  await expect(world.muster('volume', 'delete', 'lab.home', '--yes')).rejects.toThrow('--delete-data')
  await world.muster('volume', 'delete', 'lab.home', '--yes', '--delete-data')
  expect([...(await instancesOf(bed)), ...(await customVolumes())]).toEqual([])
})

/** Deploys the ready-made definition with this site's clouds, machine size and home. */
async function deploy(users: readonly string[]): Promise<void> {
  const definition = parseDocument(readFileSync(join(PROJECT_ROOT, 'clusters/library/slurm.yaml'), 'utf8'))
  definition.setIn(['metadata', 'name'], 'lab')
  definition.setIn(['services', 0, 'volumes', 0, 'sizeGiB'], 1)
  definition.setIn(['services', 1, 'flavor', 'cpus'], 1)
  definition.setIn(['services', 1, 'idleSeconds'], 3600)
  definition.set('home', { mounted: true })
  definition.set(
    'clouds',
    bed.clouds.map(({ name }) => ({ agent: name })),
  )
  definition.set(
    'users',
    users.map((name) => ({ name, keys: [keys.get(name)] })),
  )
  await world.muster('up', world.file('lab.yaml', definition.toString()), '--yes')
}

/** @returns the job's id */
function submit(cloud: string): Promise<string> {
  return asEmmy(`cd project/run && sbatch --parsable --constraint=${cloud} analysis.sh`)
}

/** Waits for the first line of a job's log. */
function logOf(job: string): Promise<string> {
  return asEmmy(
    `timeout 900 tail -F project/run/slurm-${job}.out 2>/dev/null | { read line; echo "$line"; pkill -P $$ timeout; }`,
  )
}

/** Waits until the accounting database has the end of a job. */
function endOf(job = ''): Promise<string> {
  const query = `sacct --jobs=${job} --allocations --noheader --parsable2 --format=User,JobName,State,NodeList`
  return until(
    `the end of job ${job}`,
    async () => {
      const line = await asEmmy(query)
      // Slurm 22.05 may record the end of a short job before its start, under a temporary name.
      return line === '' || /PENDING|RUNNING|^root\|allocation\|/.test(line) ? undefined : line
    },
    LONG,
  )
}

async function head(): Promise<ClusterMachine> {
  const found = (await machinesOf(world, 'lab')).find(({ name, phase }) => name === 'head-0' && phase === 'joined')
  if (found === undefined) throw new Error('there is no head')
  return found
}

async function onAllMachines(command: string): Promise<readonly string[]> {
  const machines = await machinesOf(world, 'lab')
  expect(machines.map(({ name }) => name)).toEqual(expect.arrayContaining(['head-0', ...WORKERS]))
  return await Promise.all(machines.map(async (machine) => (await runIn(bed, machine, command)).trim()))
}

/** The volumes that the clouds themselves list. */
async function customVolumes(): Promise<readonly string[]> {
  const { stdout } = await lxc(bed, ['storage', 'volume', 'list', 'default', '--all-projects', '--format', 'csv'])
  return stdout.split('\n').filter((line) => /(?:^|,)custom,/.test(line))
}
