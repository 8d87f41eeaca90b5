import { copyFileSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { installPackages } from '../../image/install-packages.ts'
import { runTool } from '../../image/run-tool.ts'
import { cachedEntry } from '../../machine-cache.ts'
import { makeDebianTree, writeFiles } from '../../trees/debootstrap.ts'
import { ADMIN_PASSWORD, configurationFiles, REGION, SERVICE_URLS } from './configuration.ts'
import { COMPUTE, COMPUTE_PACKAGES, CONFIGURED, OPENSTACK_CACHE, OPENSTACK_PACKAGES, PACKAGES, SET_UP } from './tree.ts'

/**
 * Runs `set-up.sh` on the package tree (`$1`), writing changes below `$2`. The database is unreachable from any network
 * and always exits with the namespace.
 */
const RUN_SET_UP = `mkdir "$2/merged"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/tree,workdir=$2/work" "$2/merged"
mount --rbind /dev "$2/merged/dev"
mount -t proc proc "$2/merged/proc"
root="$2/merged"
shift 2
TMPDIR=/tmp chroot "$root" nice sh /set-up "$@" &
wait $!`

/**
 * `flock LOCK node tests/clouds/openstack/build-tree.ts [--boot]`: builds the missing layers. The caller holds the lock; see
 * {@link openstackLayers}.
 */
async function main(): Promise<void> {
  const packages = await cachedEntry(OPENSTACK_CACHE, PACKAGES, async (draft) => {
    report(`installing OpenStack from Debian packages, once (minutes), into ${OPENSTACK_CACHE}`)
    await makeDebianTree(OPENSTACK_PACKAGES, join(draft, 'tree'), report)
  })
  await cachedEntry(OPENSTACK_CACHE, CONFIGURED, async (draft) => {
    report('making its databases, once (a minute) …')
    await configure(join(packages, 'tree'), draft)
  })
  if (!process.argv.includes('--boot')) return
  await cachedEntry(OPENSTACK_CACHE, COMPUTE, async (draft) => {
    report("installing libvirt, QEMU and Neutron's agents, once …")
    await installPackages(join(packages, 'tree'), { packages: COMPUTE_PACKAGES }, draft)
  })
}

async function configure(packages: string, draft: string): Promise<void> {
  const tree = join(draft, 'tree')
  writeFiles(tree, configurationFiles())
  const script = join(tree, 'set-up')
  copyFileSync(SET_UP, script)
  mkdirSync(join(draft, 'work'))
  const namespaces = ['--mount', '--pid', '--net', '--fork', '--kill-child']
  const values = [ADMIN_PASSWORD, SERVICE_URLS.identity, REGION]
  await runTool('unshare', [...namespaces, 'sh', '-ec', RUN_SET_UP, 'sh', packages, draft, ...values])
  rmSync(script)
  for (const folder of ['work', 'merged']) rmSync(join(draft, folder), { recursive: true })
}

function report(line: string): void {
  process.stderr.write(`openstack: ${line}\n`)
}

try {
  await main()
} catch (error) {
  report(error instanceof Error ? error.message : String(error))
  process.exitCode = 1
}
