import { cpSync } from 'node:fs'
import { cachedBuild } from '@muster/packaging/cached-build.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../until.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { type Site, startSite } from './site.ts'

const TIMEOUT_MS = 20 * 60_000
const SLOWLY = { timeoutMs: 10 * 60_000, everyMs: 2000 }
const ONE_CLUSTER = [
  'certificate default',
  'instance cloud-a',
  'instance cloud-a',
  'profile cloud-a',
  'volume cloud-a',
  'volume cloud-a',
]

let site: Site
let laptop: Laptop
let before: readonly string[]

/** What the server lists beyond what it had at first, as `KIND PROJECT`. Nothing that it had may be gone. */
async function created(): Promise<readonly string[]> {
  const now = await site.inventory()
  expect(now).toEqual(expect.arrayContaining([...before]))
  return now.filter((line) => !before.includes(line)).map((line) => line.replace(/\/.*/, ''))
}

/** The instances in the first cloud, oldest first: gateway, head, workers. */
async function instances(): Promise<readonly string[]> {
  const rows: { name: string; created_at: string }[] = JSON.parse(
    await site.lxc(['query', '/1.0/instances?recursion=1&project=cloud-a']),
  )
  return rows
    .toSorted((one, other) => Date.parse(one.created_at) - Date.parse(other.created_at))
    .map(({ name }) => name)
}

function inInstance(name: string, command: string): Promise<string> {
  return site.lxc(['exec', '--project', 'cloud-a', name, '--', 'sh', '-c', command])
}

function limitInstances(count: number): Promise<string> {
  return site.lxc(['project', 'set', 'cloud-a', `limits.instances=${count}`])
}

/**
 * Repeats a command until it ends by itself. Each run is interrupted at the first step that no run has reached before,
 * by `kill -9` and Ctrl-C in turn.
 */
async function interruptAtEachStep(command: string) {
  const steps = new Set<string>()
  for (let runs = 0; runs < 40; runs++) {
    const program = laptop.start(`exec ${command}`)
    program.child.stderr?.on('data', () => {
      const step = program
        .stderr()
        .match(/(?<=^\[\d+:\d\d\] ).*(?=\n)/gm)
        ?.at(-1)
      if (step === undefined || steps.has(step) || program.child.killed) return
      steps.add(step)
      program.child.kill(runs % 2 === 0 ? 'SIGKILL' : 'SIGINT')
    })
    const { code, stdout, stderr } = await program.ended
    expect(stderr).not.toContain('error[')
    if (program.child.killed) continue
    expect(code, stderr).toBe(0)
    return { stdout, interruptions: runs }
  }
  throw new Error(`${command} never ended: ${[...steps].join('; ')}`)
}

describe('a laptop with only the packed CLI and an LXD credential', {
  tags: ['lxd-clouds'],
  timeout: TIMEOUT_MS,
}, () => {
  const stack = new AsyncDisposableStack()
  beforeAll(async () => {
    site = stack.use(await startSite())
    laptop = stack.use(await createLaptop(site))
    await laptop.install()
    before = await site.inventory()
  }, TIMEOUT_MS)
  afterAll(() => stack.disposeAsync())

  test('nothing is created without credentials, a choice of cloud, a yes, or enough quota', async () => {
    await expect(laptop.run('HOME=$PWD/nobody muster up --yes')).rejects.toThrow(/\.config\/lxc.*No cloud credentials/s)
    await expect(laptop.run('muster up --yes')).rejects.toThrow('several clouds: cloud-a, cloud-b')
    await expect(laptop.run('muster up --cloud cloud-a')).rejects.toThrow(/lab\.home.*Use --yes/s)
    await limitInstances(1)
    await expect(laptop.run('muster up --cloud cloud-a --yes')).rejects.toThrow(/1 of head.*0 machines/s)
    await limitInstances(8)
    expect(await created()).toEqual([])
  })

  test('an intercepted first connection is refused, and down leaves nothing', async () => {
    await laptop.run(`mkdir -p .ssh; ssh-keygen -q -t ed25519 -N '' -f rogue
      echo "ProxyCommand /usr/sbin/sshd -i -f /dev/null -h $PWD/rogue" > .ssh/config`)
    const { stderr } = await laptop.start('muster up --cloud cloud-a --yes').ended
    await laptop.run('rm .ssh/config lab.yaml')
    expect(stderr).toMatch(/gateway-intercepted.*step: Waiting for the gateway.*end of its console.*muster down lab/s)
    await laptop.run('muster down lab --yes')
    expect(await created()).toEqual([])
  })

  test('up carries on after an interruption at each step, and duplicates nothing', async () => {
    const { stdout, interruptions } = await interruptAtEachStep('muster up --cloud cloud-a --cpus 1 --yes')
    expect(stdout).toContain('lab is up')
    expect(interruptions).toBeGreaterThan(8)
    expect(await created()).toEqual(ONE_CLUSTER)
    expect(await laptop.run('ssh lab whoami')).toBe('ada')
  })

  test('run takes an input file there, and brings back the output, the result and the exit code', async () => {
    await laptop.run(`mkdir project; printf 'b\\na\\n' > project/input`)
    const job = await laptop.start(`cd project; muster run -- sh -c 'sort input > result; hostname; exit 3'`).ended
    expect(job, job.stderr).toMatchObject({ code: 3, stdout: 'worker-cloud-a-0\n' })
    expect(await laptop.run('cat project/result')).toBe('a\nb')
  })

  test('the cluster grows while the laptop is disconnected', async () => {
    const [, head = ''] = await instances()
    const job = await laptop.run(`ssh lab "sbatch --parsable --hold --nodes=2 --output=nodes --wrap 'srun hostname'"`)
    using _offline = laptop.disconnect()
    await inInstance(head, `scontrol release ${job}`)
    const hasRun = async () => (await inInstance(head, 'cat /home/ada/nodes; true')).includes('worker-cloud-a-1')
    await until('the job on a second worker', async () => (await hasRun()) || undefined, SLOWLY)
  })

  test('packages, contexts and a colleague reach the running machines', async () => {
    await laptop.run(`ssh-keygen -q -t ed25519 -N '' -f emmy; muster cluster user add lab emmy --key emmy.pub --uid 4711
      muster context new --from slurm-head --out head.context
      muster context new --from slurm-worker --out stored; muster context save stored --name my-worker; rm stored
      sed -i 's,muster/slurm-head,./head.context,; s,muster/slurm-worker,my-worker,' lab.yaml
      echo 'packages: [conntrack]' >> lab.yaml`)
    await expect(laptop.run('ssh lab ls /usr/sbin/conntrack')).rejects.toThrow()
    expect(await laptop.run('muster up --yes 2>&1')).toContain('installs conntrack')
    await laptop.run('ssh lab ls /usr/sbin/conntrack; ssh lab srun ls /usr/sbin/conntrack')
  })

  test('up with other programs upgrades the gateway, and replaces no machine', async () => {
    const [gateway = '', head] = await instances()
    const version = `${await laptop.run('muster --version')}+0123abc`
    for (const name of ['muster-cloud-agent', 'muster-coordinator'] as const)
      cpSync((await cachedBuild({ name, version })).file, `${laptop.home}/newer/${name}`)
    const digest = await laptop.run('sha256sum newer/muster-cloud-agent | cut -c-64')
    await laptop.run('MUSTER_PROGRAMS=$PWD/newer muster up --yes')
    const running = 'readlink /proc/$(systemctl show --value --property=MainPID muster-cloud-agent)/exe'
    expect(await inInstance(gateway, running)).toContain(digest)
    expect((await instances()).slice(0, 2)).toEqual([gateway, head])
  })

  test('a cloud that could not get the home is refused before its gateway is created', async () => {
    await expect(laptop.run('muster up --add-cloud cloud-b --yes')).rejects.toThrow('cannot serve the home to cloud-b')
    expect(await created()).not.toContain('profile cloud-b')
  })

  test('the gateway stays while another cluster uses it', async () => {
    await laptop.run('muster up second --yes')
    await expect(laptop.run('muster down --yes')).rejects.toThrow('several clusters')
    expect(await laptop.run('muster down second --yes')).toMatch(/stays, because it is used by lab.*second\.home/s)
    await laptop.run('muster volume delete second.home --yes --delete-data; ssh lab sinfo')
  })

  test('a rejected token is renewed over ssh, and not taken for a lost gateway', async () => {
    await laptop.run("sed -i -E 's/(mst_.{20})..../\\1AAAA/' .config/muster/credentials.json")
    await expect(laptop.run('muster down')).rejects.toThrow(/Signing in again.*the context my-worker.*Use --yes/s)
    await laptop.run('muster whoami')
  })

  test('down carries on after an interruption at each step, and leaves only the volume', async () => {
    const { stdout, interruptions } = await interruptAtEachStep('muster down lab --yes')
    expect(stdout).toContain('lab.home (50 GiB in cloud-a)')
    expect(interruptions).toBeGreaterThan(3)
    expect(await created()).toEqual(['volume cloud-a'])
  })

  test('up brings back files, users and software, also when it is started twice at once', async () => {
    const outputs = await Promise.all([laptop.run('muster up --yes 2>&1'), laptop.run('muster up --yes 2>&1')])
    expect(outputs.join()).not.toContain('The plan has changed')
    expect(await laptop.run('ssh lab id -u emmy; ssh lab ls /usr/sbin/conntrack')).toBe('4711\n/usr/sbin/conntrack')
    expect(await laptop.run('ssh lab cat nodes')).toContain('worker-cloud-a-1')
    expect(await created()).toEqual(ONE_CLUSTER)
  })

  test("down and volume need only the credentials and an ID when the gateway and the laptop's state are gone", async () => {
    const [gateway = ''] = await instances()
    await site.lxc(['delete', '--force', '--project', 'cloud-a', gateway])
    await laptop.run('rm -r .config/muster lab.yaml')
    const refusal = await laptop.start('muster down lab --cloud cloud-a --yes').ended
    const named = `--cloud cloud-a --gateway ${/(gw\w{10}) \(created by ada@/.exec(refusal.stderr)?.[1]} --yes`
    await expect(laptop.run(`muster down lap ${named}`)).rejects.toThrow('no sign of a cluster named "lap"')
    await expect(laptop.run(`muster down lab ${named}`)).rejects.toThrow('--delete-data')
    await laptop.run(`muster down lab ${named} --delete-data`)
    expect(await laptop.run('muster volume list --cloud cloud-a')).toMatch(/lab\.home.*kept +ada/)
    await expect(laptop.run(`muster volume delete lab.home ${named}`)).rejects.toThrow('--delete-data')
    expect(await created()).toEqual(['volume cloud-a'])
    await laptop.run(`muster volume delete lab.home ${named} --delete-data`)
    expect(await created()).toEqual([])
  })
})
