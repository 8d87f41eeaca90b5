import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startMirror } from '../../../image/mirror.ts'
import { PROJECT_ROOT } from '../../../program.ts'
import { equip, keepIfRequested } from '../../../real-work/cases.ts'
import { cachedPackages } from '../../../real-work/servers.ts'
import { createBareLaptop, type Laptop } from '../../../up/laptop.ts'
import { serveNode } from '../../../up/npm-registry.ts'
import { ROOT } from '../namespace.ts'
import { openSite, type Site } from '../site.ts'
import { NAMESPACES } from './backend.ts'
import { MIRRORED } from './guest.ts'
import { publicUrl } from './settings.ts'

const SCRIPT = 'tests/acceptance/acceptance.ts'
const TIMEOUT_MS = 3 * 3_600_000

async function addCloudsYaml(laptop: Laptop, { variables }: Site): Promise<void> {
  await laptop.run('mkdir .config')
  const folder = join(laptop.home, '.config/openstack')
  const cacert = join(folder, 'ca.pem')
  const auth = {
    auth_url: publicUrl(variables.OS_AUTH_URL),
    user_id: variables.OS_USER_ID,
    password: variables.OS_PASSWORD,
    project_id: variables.OS_PROJECT_ID,
  }
  mkdirSync(folder)
  cpSync(join(ROOT, 'srv/ca.pem'), cacert)
  writeFileSync(join(folder, 'clouds.yaml'), JSON.stringify({ clouds: { openstack: { auth, cacert } } }))
}

test(
  'a project member follows the tutorial on Debian 13, reboots head and gateway, and leaves nothing',
  async () => {
    await using stack = new AsyncDisposableStack()
    const mirror = stack.adopt(await startMirror(NAMESPACES.cloud, { trixie: MIRRORED }), (started) => started.remove())
    await serveNode(mirror.folder)
    for (const name of ['conda', 'pypi']) symlinkSync(join(await cachedPackages(), name), join(mirror.folder, name))
    const site = await openSite()
    const laptop = stack.use(await createBareLaptop(NAMESPACES.laptop))
    stack.defer(() => keepIfRequested(laptop))
    await equip(laptop)
    await addCloudsYaml(laptop, site)
    writeFileSync(join(laptop.home, '.npmrc'), `registry=${mirror.url}/npm/\n`)
    cpSync(join(PROJECT_ROOT, SCRIPT), join(laptop.home, SCRIPT))
    const before = await site.inventory()

    const acceptance = laptop.start(`MUSTER_TIMEOUT_FACTOR=10 exec node ${SCRIPT} --yes 2>&1`)
    acceptance.child.stdout?.on('data', (text) => process.stdout.write(text))
    const { code, stdout } = await acceptance.ended
    for (const name of readdirSync(laptop.home).filter((file) => file.startsWith('muster-report')))
      process.stdout.write(readFileSync(join(laptop.home, name)))
    expect(code).toBe(0)
    expect(stdout).toContain('wg (enforce)')
    // That is all that happens after `down`, so `down` has left only this volume.
    expect(stdout).toMatch(/Deleting acceptance-\w+\.home, which "muster down" has kept/)
    expect(await site.inventory()).toEqual(before)
  },
  TIMEOUT_MS,
)
