import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startMirror } from '../../../image/mirror.ts'
import { equip, keepIfRequested } from '../../../real-work/cases.ts'
import { cachedPackages } from '../../../real-work/servers.ts'
import { createBareLaptop, type Laptop } from '../../../up/laptop.ts'
import { serveNode } from '../../../up/npm-registry.ts'
import { ROOT } from '../namespace.ts'
import { openSite, type Site } from '../site.ts'
import { NAMESPACES } from './backend.ts'
import { MIRRORED } from './guest.ts'
import { publicUrl } from './settings.ts'

/** Sets up a project, its package mirror, and the laptop of a member, which has only Muster and `clouds.yaml`. */
export async function openMember(
  stack: AsyncDisposableStack,
): Promise<{ readonly site: Site; readonly laptop: Laptop }> {
  const mirror = stack.adopt(await startMirror(NAMESPACES.cloud, { trixie: MIRRORED }), (started) => started.remove())
  await serveNode(mirror.folder)
  for (const name of ['conda', 'pypi']) symlinkSync(join(await cachedPackages(), name), join(mirror.folder, name))
  const site = await openSite()
  const laptop = stack.use(await createBareLaptop(NAMESPACES.laptop))
  stack.defer(() => keepIfRequested(laptop))
  await equip(laptop)
  await addCloudsYaml(laptop, site)
  writeFileSync(join(laptop.home, '.npmrc'), `registry=${mirror.url}/npm/\n`)
  return { site, laptop }
}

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
