import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BUILD_PACKAGES } from '@muster/contexts/plugins/slurm/build-tools.ts'
import { afterAll, beforeAll, beforeEach } from 'vitest'
import { CLOUDS } from '../clouds/lxd/networks.ts'
import { runInInstance } from '../clouds/lxd/run-in-instance.ts'
import { MIRROR_ADDRESS } from '../image/recipe.ts'
import { runTool } from '../image/run-tool.ts'
import { startProgram } from '../program.ts'
import { cachedPackages, MIRRORS } from '../real-work/servers.ts'
import { CVMFS_SERVER, publishCvmfsStandIn } from '../stock-images/market/cvmfs-stand-in.ts'
import { layContainerImage } from '../trees/container-image.ts'
import { copyTree } from '../trees/debian-tree.ts'
import { XROOTD } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { createLaptop, type Laptop } from '../up/laptop.ts'
import { type Site, startSite } from '../up/site.ts'

/*
 * Two LXD clouds with stock Debian 13, and a small CERN. XRootD, Kerberos, Squid, Apptainer and the batch systems are
 * real. CernVM-FS is a STAND-IN, which the clouds' vendor data installs. There is no VOMS server.
 */

const EOS_HOST = 'eosuser.cern.ch'
const PASSWORD = 'analytical-engine'
const PACKAGES = ['condor', 'xrootd-client', 'krb5-user', 'voms-clients', ...BUILD_PACKAGES.apt]

/** The folder with the files `run1` to `run4`. */
export const EOS = `root://${EOS_HOST}//eos/data`
export const KINIT = `echo ${PASSWORD} | kinit lovelace@CERN.CH >/dev/null`
export const IMAGE = '/cvmfs/unpacked.cern.ch/busybox'
export const TIMEOUT_MS = 20 * 60_000

/** An instance of a cloud. */
export interface Instance {
  readonly hostname: string
  run(script: string): Promise<string>
}

/** Starts the site for the steps of a `describe`. After a failure, it prints the machines' logs and skips the other steps. */
export function useLhcSite(cluster: string) {
  const stack = new AsyncDisposableStack()
  let site: Site
  let laptop: Laptop
  let storage: Awaited<ReturnType<typeof startStorage>>
  let hasFailed = false

  async function instances(cloud: string): Promise<readonly Instance[]> {
    const names = (await site.lxc(['list', '--project', cloud, '--format=csv', '--columns=n'])).match(/\S+/g) ?? []
    return Promise.all(
      names.map(async (name) => {
        const run = async (script: string) =>
          (await runInInstance({ folder: site.folder, project: cloud, instance: name }, ['sh', '-c', script])).trim()
        return { hostname: await run('hostname').catch(() => name), run }
      }),
    )
  }

  beforeAll(async () => {
    site = stack.use(await startSite(PACKAGES))
    storage = await startStorage(stack, site.host)
    await publishSoftware(site, storage.root)
    laptop = stack.use(await createLaptop(site))
    await laptop.install()
    await laptop.run('mkdir .globus; cd .globus; touch usercert.pem userkey.pem; chmod 600 *')
    for (const name of ['usercert.pem', 'userkey.pem'])
      writeFileSync(join(laptop.home, '.globus', name), readFileSync(join(storage.root, 'srv/globus', name)))
  }, TIMEOUT_MS)
  afterAll(() => stack.disposeAsync(), TIMEOUT_MS)
  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed, 'an earlier step has failed')
    onTestFailed(async () => {
      hasFailed = true
      const logs = `journalctl --lines=30 --unit='muster*'; condor_q -allusers -nobatch; squeue
        tail -n 20 /var/log/squid/*.log /var/log/condor/StarterLog.slot*; true`
      for (const { name } of CLOUDS)
        for (const { hostname, run } of await instances(name))
          process.stdout.write(`=== ${hostname}\n${await run(logs).catch(String)}\n`)
      process.stdout.write(`=== XRootD\n${storage.log().slice(-3000)}\n`)
    }, TIMEOUT_MS)
  })
  return {
    site: () => site,
    laptop: () => laptop,
    instances,
    /** Runs a script on the head, as Ada, in a shell that reads no profile. */
    ssh: (script: string) => laptop.run(`ssh ${cluster} bash -e <<'SCRIPT'\n{\n${script}\n} </dev/null\nSCRIPT`),
  }
}

async function startStorage(stack: AsyncDisposableStack, namespace: string) {
  const { root } = stack.use(await copyTree(XROOTD))
  cpSync(join(import.meta.dirname, 'storage.sh'), join(root, 'storage.sh'))
  writeFileSync(join(root, 'etc/hosts'), `127.0.0.1 localhost\n${MIRROR_ADDRESS} ${EOS_HOST}\n`)
  const start = `hostname ${EOS_HOST}; mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"
    exec chroot "$0" env -i PATH=/usr/sbin:/usr/bin sh /storage.sh ${EOS_HOST} ${PASSWORD}`
  const apart = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child']
  const server = startProgram('nsenter', [`--net=/run/netns/${namespace}`, ...apart, 'sh', '-ec', start, root])
  stack.defer(async () => void (await server.stop('SIGKILL')))
  await until('XRootD to listen', () => {
    if (server.child.exitCode !== null) throw new Error(`XRootD ended:\n${server.stderr()}`)
    return server.stderr().includes(':1094 initialization completed') || undefined
  })
  return { root, log: () => server.stderr() }
}

/** Serves the repositories, with the storage's CA and a container image, and gives the clouds CERN's host names. */
async function publishSoftware({ mirror, lxc }: Site, tree: string): Promise<void> {
  await publishCvmfsStandIn(mirror)
  symlinkSync(join(await cachedPackages(), 'conda'), join(mirror.folder, 'conda'))
  layContainerImage(tree, IMAGE)
  const security = join(tree, 'cvmfs/grid.cern.ch/etc/grid-security')
  for (const name of ['vomses', 'vomsdir']) mkdirSync(join(security, name), { recursive: true })
  cpSync(join(tree, 'srv/certificates'), join(security, 'certificates'), { recursive: true })
  for (const path of ['cvmfs/grid.cern.ch', 'cvmfs/unpacked.cern.ch'])
    await runTool('tar', ['-cf', join(mirror.folder, path, '.cvmfspublished'), '-C', join(tree, path), '.'])
  for (const { name } of CLOUDS) {
    const records = [CVMFS_SERVER, EOS_HOST, 'cerndc.cern.ch'].map((host) => `host-record=${host},${MIRROR_ADDRESS}`)
    await lxc(['network', 'set', name, `raw.dnsmasq=${['no-resolv', 'local=/#/', ...records].join('\n')}`])
    const setUp = `echo conda=${MIRRORS.conda} >/etc/muster-mirrors
      cd /run; curl -fsS --remote-name-all '${mirror.url}/cernvm/pool/{cvmfs,autofs}_99_all.deb'; dpkg -i *.deb`
    const config = JSON.stringify({ bootcmd: [['cloud-init-per', 'once', 'site', 'sh', '-ec', setUp]] })
    await lxc(['profile', 'set', '--project', name, 'default', `cloud-init.vendor-data=#cloud-config\n${config}`])
  }
}
