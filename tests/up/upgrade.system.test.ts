import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createLaptop, type Laptop } from './laptop.ts'
import { type Site, startSite } from './site.ts'

const TIMEOUT_MS = 20 * 60_000
const SLOWLY = { timeout: 5 * 60_000, interval: 2000 }

describe('a cluster that runs a job', { tags: ['lxd-clouds'], timeout: TIMEOUT_MS }, () => {
  const stack = new AsyncDisposableStack()
  let site: Site
  let laptop: Laptop
  let first: string

  /** Oldest first: gateway, head, workers. */
  async function instances(): Promise<readonly string[]> {
    const rows: { name: string; created_at: string }[] = JSON.parse(
      await site.lxc(['query', '/1.0/instances?recursion=1&project=cloud-a']),
    )
    return rows
      .toSorted((one, other) => Date.parse(one.created_at) - Date.parse(other.created_at))
      .map(({ name }) => name)
  }
  const inInstance = async (name: string, command: string) =>
    (await site.lxc(['exec', '--project', 'cloud-a', name, '--', 'sh', '-ec', command])).trim()
  const versionOf = (name: string, unit: string) =>
    inInstance(name, `/proc/$(systemctl show -P MainPID ${unit})/exe --version`)

  /** Of the running coordinator, cloud agent and VM agents. */
  async function versions(): Promise<readonly string[]> {
    const [gateway = '', ...machines] = await instances()
    return await Promise.all([
      versionOf(gateway, 'muster-coordinator'),
      versionOf(gateway, 'muster-cloud-agent'),
      ...machines.map((name) => versionOf(name, 'muster-agent')),
    ])
  }

  async function startJob(name: string): Promise<void> {
    await laptop.run(`ssh lab "sbatch --exclusive --no-requeue --wrap 'touch ${name}; sleep infinity'"`)
    await laptop.run(`timeout 300 ssh lab 'until [ -e ${name} ]; do sleep 1; done'`)
  }

  beforeAll(async () => {
    site = stack.use(await startSite())
    laptop = stack.use(await createLaptop(site))
    await laptop.install()
    first = await laptop.run('muster --version')
    await laptop.run('muster up --cloud cloud-a --cpus 1 --max-workers 2 --yes')
    await startJob('first-job')
  }, TIMEOUT_MS)
  afterAll(() => stack.disposeAsync())

  test('rolls back a gateway that does not come up', async () => {
    await laptop.install({ version: '9.0.0', broken: 'cloud-agent' })
    await expect(laptop.run('muster up --yes')).rejects.toThrow(`was rolled back to ${first}`)
    expect(await versions()).toEqual([first, first, first, first])
  })

  test('rolls back a VM agent that does not come up, and keeps it from new workers', async () => {
    await laptop.install({ version: '9.0.0', broken: 'vm-agent' })
    await expect(laptop.run('muster up --yes')).rejects.toThrow(/upgrade-failed.*head-0.*rolled back/)
    await startJob('second-job')
    await expect.poll(versions, SLOWLY).toEqual(['9.0.0', '9.0.0', first, first, first])
    expect(await laptop.run('ssh lab cat /run/motd.d/muster')).toContain(`still runs Muster ${first}`)
  })

  test('upgrades every agent without ending a job, and an older CLI changes nothing', async () => {
    const before = await instances()
    await laptop.install({ version: '9.0.0' })
    await laptop.run('muster up --yes')
    expect(await versions()).toEqual(Array(5).fill('9.0.0'))
    await laptop.install()
    await laptop.run('muster up --yes')
    expect(await laptop.run('muster status')).toContain('Muster 9.0.0 (gateway of cloud-a, head, worker)')
    expect(await instances()).toEqual(before)
    expect(await laptop.run('ssh lab squeue --noheader --format=%T')).toBe('RUNNING\nRUNNING')
  })

  test('up carries on after a power cut of the gateway during its upgrade, and of the head during its trial', async () => {
    const [gateway = '', head = ''] = await instances()
    const listJobs = () => laptop.run('ssh lab squeue --noheader --format=%i,%T,%S')
    const jobs = await listJobs()
    await laptop.install({ version: '9.0.1' })
    const restarts = (name: string, unit: string) =>
      inInstance(name, `pid=$(systemctl show -P MainPID ${unit}); timeout 300 tail -s 0.1 --pid=$pid -f /dev/null`)
    for (const [name, unit] of [
      [gateway, 'muster-coordinator'],
      [head, 'muster-agent'],
    ] as const) {
      const up = laptop.start('exec muster up --yes')
      await restarts(name, unit)
      // The next `up` starts the gateway, and the cloud agent the head.
      await site.lxc(['stop', '--force', '--project', 'cloud-a', name])
      await up.stop('SIGKILL')
    }
    await laptop.run('muster up --yes')
    expect(new Set(await versions())).toEqual(new Set(['9.0.1']))
    expect(await listJobs()).toBe(jobs)
  })

  test('any command renews an expired token over ssh, and up replaces an expiring cloud credential', async () => {
    const file = '~/.config/muster/credentials.json'
    await laptop.run(`sed -i -E 's/("expiresAt": ?")[0-9]{4}/\\12020/; s/("token": ?")/\\1x/' ${file}`)
    expect(await laptop.run('muster cluster list')).toContain('lab')
    const [gateway = ''] = await instances()
    await inInstance(gateway, 'touch ~muster-cloud-agent/credential-expiring')
    expect(await laptop.run('muster up --yes 2>&1')).toContain('replaces its cloud credential')
    await inInstance(gateway, 'test ! -e ~muster-cloud-agent/credential-expiring')
  })

  test('gateway and head run their updates, and do not reboot under a job', async () => {
    const [gateway = '', head = ''] = await instances()
    for (const name of [gateway, head])
      await inInstance(
        name,
        'systemctl is-active muster-updates.timer; systemctl start muster-updates; touch /run/reboot-required',
      )
    expect(await inInstance(gateway, 'systemctl start muster-reboot; systemctl show -P Result muster-reboot')).toBe(
      'exec-condition',
    )
    await expect
      .poll(() => laptop.run('muster status'), SLOWLY)
      .toMatch(/gateway of cloud-a: a reboot.*head-0: a reboot/s)
  })
})
