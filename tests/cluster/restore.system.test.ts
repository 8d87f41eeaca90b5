import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { type RunningProgram, startProgram } from '../program.ts'
import { prepareS3Server, S3_FOLDER_VARIABLE, S3_PORT } from '../trees/s3-server.ts'
import { until } from '../until.ts'
import { readBed } from './bed.ts'
import { type ClusterWorld, startClusterWorld } from './cluster-world.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { lxc, machinesOf, runIn } from './machines.ts'

/* The life of a home on a volume, with nothing but the `muster` command and ssh. SeaweedFS is the S3 server. */

const LONG = { timeoutMs: 600_000, everyMs: 2000 }
const SECRETS = { accessKey: 'ACCESSKEY4711', secretKey: 'secret/key+4711', password: 'password-4711' }
const THESIS = 'sudo stat -c %U /home/emmy/thesis; sudo cat /home/emmy/thesis'

const bed = readBed()
let world: ClusterWorld
let laptop: Laptop
let s3: RunningProgram | undefined
const keys = new Map<string, string>()

beforeAll(async () => {
  world = await startClusterWorld(bed, (line) => process.stdout.write(`${line}\n`))
  const folder = process.env[S3_FOLDER_VARIABLE] ?? ''
  s3 = startProgram(...prepareS3Server(folder, SECRETS)(bed.control.address))
  const signedIn = { XDG_CONFIG_HOME: `${world.home}/config`, MUSTER_SERVER: world.coordinator.url }
  laptop = createLaptop({ ...world, env: { ...world.env, ...signedIn } })
  await laptop.generateKey('id_ed25519')
  for (const name of ['emmy', 'grace']) keys.set(name, await laptop.generateKey(name))
})
afterAll(async () => {
  await s3?.stop('SIGKILL')
  await world?.[Symbol.asyncDispose]()
})

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => {
    for (const name of ['lab', 'far']) {
      for (const command of [['cluster', 'events'], ['status']])
        process.stdout.write(`${await world.muster(...command, name).catch(String)}\n`)
      for (const machine of await machinesOf(world, name).catch(() => []))
        process.stdout.write(
          `${await runIn(bed, machine, 'findmnt; journalctl --lines=60 --no-pager').catch(String)}\n`,
        )
    }
  })
})

test('the home is backed up with the secrets that the cloud agent has passed on', async () => {
  await deploy('lab', { hasScratch: true })
  await world.muster('cluster', 'ssh-config', 'lab')
  await laptop.run('lab', 'sudo -u emmy sh -c "echo chapter one >/home/emmy/thesis"')
  await laptop.run('lab', 'sudo muster-backup home now 2>&1')
  const isShown = async () => /backed up at/.test(await world.musterJson('status', 'lab', '--json'))
  await until('the status', async () => (await isShown()) || undefined, LONG)
})

test('"volume restore" brings a file back, and keeps the one that it replaces', async () => {
  await laptop.run('lab', 'sudo -u emmy sh -c "echo oops >/home/emmy/thesis"')
  expect(await laptop.muster('volume', 'restore', 'lab', 'home', '--list')).toMatch(/^[0-9a-f]{8} +\d{4}-/m)
  await expect(laptop.muster('volume', 'restore', 'lab', 'home')).rejects.toThrow('--yes')
  const { replacedFolder } = JSON.parse(await laptop.muster('volume', 'restore', 'lab', 'home', '--yes', '--json'))
  expect(await laptop.run('lab', THESIS)).toBe('emmy\nchapter one')
  expect(await laptop.run('lab', `sudo cat ${replacedFolder}/home/emmy/thesis`)).toBe('oops')
})

test('a volume that is removed from the definition is detached, but only once nothing uses it', async () => {
  await laptop.run('lab', 'sudo sh -c "mkdir /srv/scratch/a /mnt/mine && mount --bind /srv/scratch/a /mnt/mine"')
  await deploy('lab')
  expect((await laptop.ssh('lab', 'mountpoint -q /srv/scratch')).code).not.toBe(0)
  // Without the bind mount, the volume would have been detached by the time that this has reached the machine.
  await world.muster('cluster', 'user', 'add', 'lab', 'emmy', '--admin')
  expect(await volumeDevices()).toHaveLength(2)
  await laptop.run('lab', 'sudo umount /mnt/mine')
  const isKept = async () => /lab\.scratch .* kept {2}/.test(await world.musterJson('volume', 'list'))
  await until(
    'the detachment',
    async () => ((await volumeDevices()).length === 1 && (await isKept())) || undefined,
    LONG,
  )
})

test('a user is added and the head is replaced, and ssh finds the new one', async () => {
  await world.muster('cluster', 'user', 'add', 'lab', 'grace', '--key', keys.get('grace') ?? '')
  const [old] = await machinesOf(world, 'lab')
  await world.muster('machine', 'replace', 'lab/head', '--yes')
  const isNew = ({ instance, context }: NonNullable<typeof old>) =>
    instance !== old?.instance && context?.state === 'configured'
  await until('a new head', async () => (await machinesOf(world, 'lab')).find(isNew), LONG)
  await until('ssh to reach it', async () => (await laptop.ssh('lab', 'true')).code === 0 || undefined, LONG)
  expect(await laptop.run('lab', THESIS)).toBe('emmy\nchapter one')
  await world.muster('cluster', 'ssh-config', 'lab', '--user', 'grace', '--host', 'grace')
  expect(await laptop.run('grace', 'echo mine >notes; id -un')).toBe('grace')
})

test('a cluster in the other cloud gets the files with their owners', async () => {
  await deploy('far', { cloud: 1 })
  await world.muster('cluster', 'ssh-config', 'far')
  expect((await laptop.ssh('far', 'sudo muster-backup home now')).stderr).toContain('muster volume restore')
  await laptop.muster('volume', 'restore', 'far', 'home', '--yes')
  expect(await laptop.run('far', THESIS)).toBe('emmy\nchapter one')
  await laptop.run('far', 'sudo muster-backup home now 2>&1')
  await world.muster('down', 'far', '--yes')
})

test('a user who was added by command returns with the home when the cluster is deployed again', async () => {
  await world.muster('down', 'lab', '--yes')
  await up(`${world.home}/lab.yaml`)
  await until('ssh to reach it', async () => (await laptop.ssh('grace', 'true')).code === 0 || undefined, LONG)
  expect(await laptop.run('grace', 'stat -c %U notes; cat notes')).toBe('grace\nmine')
})

async function deploy(name: string, { cloud = 0, hasScratch = false } = {}): Promise<void> {
  const backup = { repository: `http://${bed.control.address}:${S3_PORT}/backups/lab-home` }
  const volumes = [{ name: 'home', sizeGiB: 1, backup }, ...(hasScratch ? [{ name: 'scratch', sizeGiB: 1 }] : [])]
  const definition = {
    ...{ apiVersion: 'muster/v1', kind: 'Cluster', metadata: { name } },
    services: [{ name: 'head', type: 'fixed', volumes }],
    home: { volume: 'home' },
    users: [{ name: 'emmy', keys: [keys.get('emmy')] }],
    clouds: [{ agent: bed.clouds[cloud]?.name }],
  }
  await up(world.file(`${name}.yaml`, JSON.stringify(definition)))
}

async function up(file: string): Promise<void> {
  const { accessKey, secretKey, password } = SECRETS
  const secrets = Object.entries({ 'access-key': accessKey, 'secret-key': secretKey, password }).flatMap(
    ([key, value]) => ['--secret', `backup-${key}=${world.file(key, value)}`],
  )
  await world.muster('up', file, ...secrets, '--yes', '--no-ssh')
}

/** The volumes that the cloud itself shows as devices of the head. */
async function volumeDevices(): Promise<readonly string[]> {
  const [{ instance = '', cloud = '' } = {}] = await machinesOf(world, 'lab')
  const { stdout } = await lxc(bed, ['config', 'device', 'show', instance, '--project', cloud])
  return stdout.split('\n').filter((line) => /source: muster-vol-/.test(line))
}
