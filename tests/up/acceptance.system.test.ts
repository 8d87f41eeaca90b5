import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { lxdMissing } from '../clouds/lxd/lxd-clouds.ts'
import { imageMissing } from '../image/test-image.ts'
import { PROJECT_ROOT } from '../program.ts'
import { equip, HOOK_TIMEOUT_MS } from '../real-work/cases.ts'
import { MIRRORS, serversMissing, startServers } from '../real-work/servers.ts'
import { createLaptop } from './laptop.ts'
import { startSite } from './site.ts'

const SCRIPT = 'tests/acceptance/acceptance.ts'

test.skipIf(lxdMissing() ?? imageMissing() ?? serversMissing())(
  'the acceptance test creates nothing without a yes, passes on LXD, and leaves nothing',
  async () => {
    await using stack = new AsyncDisposableStack()
    const site = stack.use(await startSite())
    await startServers(stack, site.host, site.mirror)
    const vendorData = `#cloud-config\nbootcmd: ["echo conda=${MIRRORS.conda} >/etc/muster-mirrors"]`
    await site.lxc(['profile', 'set', '--project', 'cloud-a', 'default', `cloud-init.vendor-data=${vendorData}`])
    const laptop = stack.use(await createLaptop(site))
    await equip(laptop)
    cpSync(join(PROJECT_ROOT, SCRIPT), join(laptop.home, SCRIPT))
    const before = await site.inventory()

    await expect(laptop.run(`node ${SCRIPT} --cloud cloud-a`)).rejects.toThrow(/passed.*The plan\nNothing was created/)
    const output = await laptop.run(`node ${SCRIPT} --cloud cloud-a --yes 2>&1`)
    process.stdout.write(`${output}\n`)
    expect(output.match(/^passed /gm)).toHaveLength(6)
    expect(await site.inventory()).toEqual(before)
    expect(readdirSync(laptop.home).filter((name) => name.startsWith('acceptance'))).toEqual([])
  },
  HOOK_TIMEOUT_MS,
)
