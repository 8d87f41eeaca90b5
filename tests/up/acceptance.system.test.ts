import { cpSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { BUILD_PACKAGES } from '@muster/contexts/plugins/slurm/build-tools.ts'
import { expect, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { equip, HOOK_TIMEOUT_MS } from '../real-work/cases.ts'
import { startServers, VENDOR_DATA } from '../real-work/servers.ts'
import { createLaptop } from './laptop.ts'
import { startSite } from './site.ts'

const SCRIPT = 'tests/acceptance/acceptance.ts'

test('the acceptance test creates nothing without a yes, passes on LXD, and leaves nothing', {
  tags: ['lxd-clouds', 'conda-channel', 'registry'],
  timeout: HOOK_TIMEOUT_MS,
}, async () => {
  await using stack = new AsyncDisposableStack()
  const site = stack.use(await startSite(BUILD_PACKAGES.apt))
  await startServers(stack, site.host, site.mirror)
  await site.lxc(['profile', 'set', '--project', 'cloud-a', 'default', `cloud-init.vendor-data=${VENDOR_DATA}`])
  const laptop = stack.use(await createLaptop(site))
  await equip(laptop)
  cpSync(join(PROJECT_ROOT, dirname(SCRIPT)), join(laptop.home, dirname(SCRIPT)), { recursive: true })
  const before = await site.inventory()

  await expect(laptop.run(`node ${SCRIPT} --cloud cloud-a`)).rejects.toThrow(/passed.*The plan\nNothing was created/)
  const output = await laptop.run(`node ${SCRIPT} --cloud cloud-a --yes 2>&1`)
  process.stdout.write(`${output}\n`)
  expect(output.match(/^passed /gm)).toHaveLength(8)
  expect(output).toMatch(/^Head: boot and join +[\d.]+ s/m)
  expect(await site.inventory()).toEqual(before)
  expect(readdirSync(laptop.home).filter((name) => name.startsWith('acceptance'))).toEqual([])
})
