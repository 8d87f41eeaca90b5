import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { expect, test } from 'vitest'
import { CONTROL_ADDRESS } from '../clouds/lxd/networks.ts'
import { outputOf, PROJECT_ROOT, startProgram } from '../program.ts'
import { until } from '../until.ts'
import { createLaptop } from './laptop.ts'
import { type Site, startSite } from './site.ts'

/** Starts a coordinator outside both clouds, with an account for Ada. */
async function startCoordinator({ folder, control }: Site): Promise<Bootstrapped & AsyncDisposable> {
  const config = join(folder, 'coordinator.ini')
  await writeFile(
    config,
    `listen = 127.0.0.1:0
tls-listen = ${CONTROL_ADDRESS}:8443
public-url = https://${CONTROL_ADDRESS}:8443
mesh-listen = /ip4/${CONTROL_ADDRESS}/tcp/4001
data = ${join(folder, 'coordinator')}
`,
  )
  const launcher = [`--net=/run/netns/${control.namespace}`, join(PROJECT_ROOT, 'bin/muster-coordinator')]
  const start = (...args: readonly string[]) => startProgram('nsenter', [...launcher, ...args, '--config', config])
  const account = JSON.parse(await outputOf(start('bootstrap', '--gateway', 'gw0123456789', '--login', 'ada')))
  const server = start('serve')
  await Promise.race([once(server.child.stdout ?? server.child, 'data'), outputOf(server)])
  return { ...account, [Symbol.asyncDispose]: async () => void (await server.stop()) }
}

test('up uses the coordinator that the laptop is signed in to, and down does not wait for a running job', {
  tags: ['lxd-clouds'],
  timeout: 30 * 60_000,
}, async () => {
  await using site = await startSite()
  await using coordinator = await startCoordinator(site)
  using laptop = await createLaptop(site)
  await laptop.install()
  await writeFile(join(laptop.home, 'token'), coordinator.token)
  await laptop.run(`muster login --server ${coordinator.url} --token-stdin < token`)
  const before = await site.inventory()

  expect(await laptop.run('muster up --cloud cloud-a --cpus 1 --yes 2>&1')).not.toContain('gateway and coordinator')
  expect(await laptop.run(`muster cluster list --server ${coordinator.url}`)).toMatch(/lab.*ready/)
  expect(await laptop.run('mkdir project; cd project; muster run -- hostname')).toBe('worker-cloud-a-0')

  await expect(laptop.run('muster up --home-size 10G --dry-run')).rejects.toThrow('cannot shrink')
  await expect(laptop.run('muster up --home-size 10G --yes')).rejects.toThrow('cannot shrink')
  expect(await laptop.run('cat lab.yaml')).toContain('sizeGiB: 50')

  await laptop.run('cd project; muster run --detach -- sleep 1d')
  await until('the job to start', async () => (await laptop.run('ssh lab squeue -h -t running')) || undefined)
  expect(await laptop.run('muster down --yes 2>&1')).toContain('1 job of ada will be canceled')
  await laptop.run('muster volume delete lab.home --yes --delete-data')
  expect(await site.inventory()).toEqual(before)
  expect(await laptop.run('muster cluster list')).not.toMatch(/\blab\b/)
})
