import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchChromium, openPage } from '../browser/chromium.ts'
import { CLOUDS } from '../clouds/lxd/networks.ts'
import { CHROMIUM } from '../needs/catalog.ts'
import { until } from '../until.ts'
import { createLaptop, type Laptop } from './laptop.ts'
import { type Site, startSite } from './site.ts'

const TIMEOUT_MS = 900_000
const [HOME = '', OTHER = ''] = CLOUDS.map(({ name }) => name)

const stack = new AsyncDisposableStack()
let site: Site
let laptop: Laptop
let desktop: Laptop
/** The cluster's instances and volumes, and its running job, before anything was lost. */
let resources: readonly string[]
let job: string

async function addComputer(hostname: string): Promise<Laptop> {
  const computer = stack.use(await createLaptop(site, hostname))
  await computer.install()
  return computer
}

/** Lists a project's instances or volumes: the gateway's own, with its ID, and those of the cluster. */
async function list(cloud: string, kind: 'instances' | 'storage-pools/default/volumes/custom') {
  const rows: { name: string; config: object }[] = JSON.parse(
    await site.lxc(['query', `/1.0/${kind}?recursion=1&project=${cloud}`]),
  )
  const named = rows.map(({ name, config }) => ({
    name,
    id: /"(gw[0-9a-f]{10})own"/.exec(JSON.stringify(config))?.[1],
  }))
  return { gateway: named.find(({ id }) => id), cluster: named.filter(({ id }) => !id).map(({ name }) => name) }
}

async function clusterResources(): Promise<readonly string[]> {
  const lists = [await list(HOME, 'instances'), await list(HOME, 'storage-pools/default/volumes/custom')]
  return lists.flatMap(({ cluster }) => cluster).toSorted()
}

async function loseInstance(cloud: string): Promise<void> {
  await site.lxc(['delete', '--force', '--project', cloud, `${(await list(cloud, 'instances')).gateway?.name}`])
}

async function loseInstanceAndVolume(cloud: string): Promise<void> {
  await loseInstance(cloud)
  const { gateway } = await list(cloud, 'storage-pools/default/volumes/custom')
  await site.lxc(['storage', 'volume', 'delete', '--project', cloud, 'default', `${gateway?.name}`])
}

/** The ID, start time and node of each running job. A job that was requeued has another start time. */
const runningJobs = (computer: Laptop) => computer.run('ssh lab squeue -h -t running -o %i,%S,%N')

function waitForJob(computer: Laptop): Promise<string> {
  return until('the job to start', async () => (await runningJobs(computer)) || undefined, {
    timeoutMs: TIMEOUT_MS,
    everyMs: 5000,
  })
}

async function expectUndisturbed(computer: Laptop): Promise<void> {
  await until(
    'the worker to be ready',
    async () => /^worker-\S+ +\S+ +ready/m.test(await computer.run('muster status lab')) || undefined,
  )
  expect(await runningJobs(computer)).toBe(job)
  expect(await computer.run('ssh lab cat thesis')).toBe('draft')
  expect(await clusterResources()).toEqual(resources)
}

async function clientsOf(computer: Laptop): Promise<readonly string[]> {
  const { clients } = JSON.parse(await computer.run('muster device list --json'))
  return clients.map(({ name }: { name: string }) => name)
}

async function startOpen(computer: Laptop) {
  const program = computer.start('exec muster open --no-browser')
  const url = await until('the link', () => {
    if (program.child.exitCode !== null) throw new Error(program.stderr())
    return /http:\S+port=\d+/.exec(program.stderr())?.[0]
  })
  return { url, [Symbol.asyncDispose]: async () => void (await program.stop('SIGINT')) }
}

describe('access to a gateway, and its recovery', { timeout: TIMEOUT_MS }, () => {
  beforeAll(async () => {
    site = stack.use(await startSite())
    laptop = await addComputer('laptop')
    desktop = await addComputer('desktop')
  }, TIMEOUT_MS)
  afterAll(() => stack.disposeAsync(), TIMEOUT_MS)

  test('a cluster runs a long job', async () => {
    await laptop.run(`muster up --cloud ${HOME} --cpus 2 --max-workers 1 --yes`)
    await laptop.run(`ssh lab 'echo draft > thesis; sbatch --mem 10 --wrap "sleep infinity"'`)
    job = await waitForJob(laptop)
    resources = await clusterResources()
    expect(resources).toHaveLength(3)
  })

  test('a second computer is linked with a file, which can then be revoked', async () => {
    await laptop.run('muster device export access.json')
    const file = join(laptop.home, 'access.json')
    await desktop.run(`muster device import ${file}`)
    expect(await desktop.run('mkdir work; cd work; muster run -- cat /home/ada/thesis')).toContain('draft')
    const before = await site.inventory()
    await desktop.run('muster up --yes')
    expect(await site.inventory()).toEqual(before)

    await desktop.run('muster device remove access.json --yes')
    await expect(desktop.run(`XDG_CONFIG_HOME=$HOME/thief muster device import ${file}`)).rejects.toThrow(
      'Permission denied',
    )
    // This needs a session, which is approved over ssh.
    expect(await laptop.run('muster token create ci --scope account:read')).toContain('mst_')
  })

  test('"muster open" signs a browser in, and links it once', async () => {
    const chromium = join(desktop.home, 'chromium')
    writeFileSync(chromium, `#!/bin/sh\nexec nsenter --net=/run/netns/${site.control.namespace} ${CHROMIUM} "$@"`, {
      mode: 0o755,
    })
    await using browser = await launchChromium(chromium)
    const { page } = await openPage(browser)
    const { page: stranger } = await openPage(browser)
    const before = await clientsOf(desktop)
    for (const _ of ['new browser', 'linked browser']) {
      await using open = await startOpen(desktop)
      const guess = await stranger.goto(`http://127.0.0.1:${open.url.split('=').at(-1)}/?code=guess`).catch(String)
      expect(typeof guess === 'string' ? guess : `${guess?.status()}`).toMatch(/403|RESPONSE_CODE_FAILURE/)
      await page.goto(open.url)
      await page.getByRole('link', { name: 'Clouds' }).first().click()
      await page.getByRole('button', { name: 'Add a cloud' }).click()
      await page.getByText('muster up --add-cloud NAME').waitFor()
      await page.goto(new URL('/settings', open.url).href)
      await page.getByText('muster on laptop', { exact: true }).waitFor()
      expect(await clientsOf(desktop)).toEqual([...before, expect.stringContaining('Linux')])
      await stranger.goto(open.url)
      await stranger.getByText('Each link works once').waitFor()
      await expect(desktop.run('muster open')).rejects.toThrow('is in use')
    }
  })

  test('a lost instance is rebuilt around its state volume', async () => {
    await loseInstance(HOME)
    // Without its file, the definition must come from the coordinator, and not from the template.
    expect(await desktop.run('rm lab.yaml; muster up --yes; cat lab.yaml')).toMatch(/max: 1$/m)
    await expectUndisturbed(laptop)
  })

  test('a lost state volume is restored with its coordinator, including a change made after "up"', async () => {
    await laptop.run('ssh-keygen -q -t ed25519 -N "" -f bob; muster cluster user add lab bob --key bob.pub')
    await loseInstanceAndVolume(HOME)
    await laptop.run('muster up --yes')
    expect(await desktop.run('muster cluster user list lab')).toContain('bob')
    expect(await desktop.run('muster cluster user remove lab bob --yes')).toContain('confirmed by 2 of 2')
    await expectUndisturbed(laptop)
    expect(await laptop.run('muster cluster events lab')).not.toContain('draining')
  })

  test('a computer without any state takes over with the cloud credentials alone', async () => {
    const replacement = await addComputer('replacement')
    const { gateway } = await list(HOME, 'instances')
    const up = `muster up --cloud ${HOME} --gateway ${gateway?.id} --yes`
    await expect(replacement.run(up)).rejects.toThrow('--replace-gateway')
    await expect(replacement.run(`${up} --replace-gateway`)).rejects.toThrow('muster device reset')
    await replacement.run('muster device reset --yes')
    await replacement.run('muster cluster new --from ada/lab; muster up lab.yaml --force --yes')
    await replacement.run('muster up --yes')
    // New cluster secrets make Slurm requeue the job.
    job = await waitForJob(replacement)
    await expectUndisturbed(replacement)
    await expect(laptop.run('muster token create thief --scope account:read')).rejects.toThrow('Permission denied')
    laptop = replacement
  })

  test('a gateway without a coordinator gets its keys back', async () => {
    // A cluster of its own, because a home that spans clouds needs an NFS server, which this site cannot run.
    await laptop.run(`muster up annex --cloud ${OTHER} --yes`)
    const peer = async () => /"peer": ?"(\w+)"/.exec(await laptop.run(`muster cloud show ${OTHER} --json`))?.[1]
    const before = await peer()
    expect(before).toBeDefined()
    await loseInstanceAndVolume(OTHER)
    await laptop.run('muster up annex --yes')
    expect(await peer()).toBe(before)
    await expectUndisturbed(laptop)
  })

  test('a linked computer takes everything down', async () => {
    const tablet = await addComputer('tablet')
    await laptop.run('ssh lab scancel --me; muster device export access.json')
    await tablet.run(`muster device import ${laptop.home}/access.json; muster down --all --yes`)
    const left = (await site.inventory()).filter((line) => /^(instance|volume) /.test(line))
    expect(left).toEqual([HOME, OTHER].map((cloud) => expect.stringContaining(`volume ${cloud}/`)))
  })
})
