import { cpSync, mkdirSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { CONTROL_ADDRESS, CONTROL_GATEWAY } from '../../clouds/lxd/networks.ts'
import { publishRepository, signingKeyIn } from '../../image/apt-repository.ts'
import { digestOf, MIRROR_ADDRESS } from '../../image/recipe.ts'
import { testImage } from '../../image/test-image.ts'
import { cachedEntry, cacheFolder } from '../../machine-cache.ts'
import { type Backbone, createBackbone, wanAddress } from '../../rig/backbone.ts'
import { inNamespace, ip } from '../../rig/namespaces.ts'
import { downloadIndex } from '../../trees/debootstrap.ts'
import { type Site, startSite } from '../../up/site.ts'

/**
 * What makes an LXD site as slow as a real cloud. The values are frozen, so that results stay comparable. Change them
 * only to match the phases that `npm run acceptance` has printed on a real cloud.
 */
export const MODEL = {
  /** Provisioning, firmware and kernel, before systemd starts. */
  bootSeconds: 35,
  /** Stopping or deleting a running machine. */
  stopSeconds: 20,
  /** What a network disk adds to the installation of one package. */
  packageSeconds: 0.2,
  /** Between the laptop and the cloud. */
  roundTripMs: 80,
  uplinkMbit: 20,
  /** What each machine can send, and the mirror too. */
  networkMbit: 1000,
} as const

/** The cloud of the site that has the delays. */
export const CLOUD = 'cloud-a'

const COMPILERS = ['gcc', 'g++', 'make', 'git', 'python3-venv']

/** A site with the delays of `MODEL`. */
export interface ModelCloud extends Site {
  /** Lets the laptop reach the cloud without a delay or a limit, until the result is disposed. */
  bypassLink(): Disposable
}

/** Starts the site. The delays apply to every machine in `CLOUD`, whoever creates it. */
export async function startModelCloud(bootSeconds: number): Promise<ModelCloud> {
  await using stack = new AsyncDisposableStack()
  const site = stack.use(await startSite(COMPILERS))
  await serveWholeIndex(site)
  await delayMachines(site, bootSeconds)
  const link = createBackbone(`${site.host}-backbone`, [site.host, site.control.namespace])
  stack.defer(() => link.stop().finally(() => ip([`netns del ${link.namespace}`])))
  await slowDown(site, link)
  routeOverLink(site, 'add')
  // The site has no internet. Name lookups would otherwise wait for timeouts, which no real laptop does.
  ip(['route delete default'], site.control.namespace)
  const running = stack.move()
  return {
    ...site,
    bypassLink() {
      routeOverLink(site, 'delete')
      return { [Symbol.dispose]: () => routeOverLink(site, 'add') }
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  }
}

/** apt spends seconds on Debian's 70,000 packages, which a mirror of only the needed ones would hide. */
async function serveWholeIndex({ mirror }: Site): Promise<void> {
  const served = join(mirror.folder, 'trixie')
  const small = realpathSync(served)
  const [tree = ''] = (await testImage('stock', { release: 'trixie' })).layers
  const entry = { kind: 'whole-index', digest: digestOf(small) }
  const whole = await cachedEntry(cacheFolder(process.env, 'images'), entry, async (draft) => {
    await downloadIndex('trixie', tree, draft)
    cpSync(join(small, 'pool'), join(draft, 'pool'), { recursive: true })
    const index = readFileSync(join(draft, 'Packages'), 'utf8')
    await publishRepository(draft, 'trixie', signingKeyIn(join(dirname(tree), 'key')), index)
  })
  rmSync(served)
  symlinkSync(whole, served)
}

async function delayMachines(site: Site, bootSeconds: number): Promise<void> {
  const folder = join(site.folder, 'model')
  const scripts = {
    init: `cat >/etc/apt/apt.conf.d/00model <<'END'
DPkg::Pre-Install-Pkgs { "sleep $(awk 'END { print NR * ${MODEL.packageSeconds} }')"; };
END
/usr/sbin/${limitRate('eth0', MODEL.networkMbit)}
sleep ${bootSeconds}
exec /sbin/init`,
    stop: `sleep ${MODEL.stopSeconds}`,
  }
  mkdirSync(folder)
  for (const [name, script] of Object.entries(scripts))
    writeFileSync(join(folder, name), `#!/bin/sh -e\n${script}\n`, { mode: 0o755 })
  const settings = [
    `lxc.mount.entry = ${folder} opt/model none bind,create=dir 0 0`,
    'lxc.init.cmd = /opt/model/init',
    `lxc.hook.stop = ${folder}/stop`,
  ]
  await site.lxc(['profile', 'set', '--project', CLOUD, 'default', `raw.lxc=${settings.join('\n')}`])
  inNamespace(site.host, limitRate(CLOUD, MODEL.networkMbit))
}

async function slowDown(site: Site, link: Backbone): Promise<void> {
  await link.setRule({ delayMs: MODEL.roundTripMs / 2, jitterMs: 0, lossShare: 0, duplicateShare: 0, reorderShare: 0 })
  // The backbone's first port leads to the cloud.
  inNamespace(link.namespace, limitRate('up1', MODEL.uplinkMbit))
  inNamespace(site.host, 'nft add rule inet site forward oifname wan accept')
}

/** These routes are more specific than those of the direct link. */
function routeOverLink({ host, control }: Site, verb: 'add' | 'delete'): void {
  ip([`route ${verb} ${CONTROL_ADDRESS}/32 via ${wanAddress(2)}`], host)
  const targets = [`${CONTROL_GATEWAY}/32`, `${MIRROR_ADDRESS}/32`]
  ip(
    targets.map((target) => `route ${verb} ${target} via ${wanAddress(1)} src ${CONTROL_ADDRESS}`),
    control.namespace,
  )
}

function limitRate(device: string, mbit: number): string {
  return `tc qdisc add dev ${device} root tbf rate ${mbit}mbit burst ${2 * mbit}k latency 100ms`
}
