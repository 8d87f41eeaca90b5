import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  copyFileSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  mkdtempSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { cachedCliPackage } from '@muster/packaging/npm-packages.ts'
import { createSelfSignedCertificate } from '@muster/runtime/http/certificate.ts'
import { stringify } from 'yaml'
import { runTool } from '../image/run-tool.ts'
import { outputOf, PROJECT_ROOT, type RunningProgram, startProgram } from '../program.ts'
import { type BrokenProgram, makeBrokenPackage } from '../releases/broken-build.ts'
import { previousRelease } from '../releases/previous-release.ts'
import { inNamespace } from '../rig/namespaces.ts'
import { serveTarball } from './npm-registry.ts'
import { SITE_URL, type Site } from './site.ts'

/** The computer of Ada, an ordinary user. It has Node.js, ssh and rsync. */
export interface Laptop extends Disposable {
  readonly home: string
  /** A script that runs its arguments as Ada, or else a shell. */
  readonly shell: string
  /** Installs an npm package of Muster, without a registry. @param file - by default, that of this checkout */
  install(file?: string): Promise<void>
  /** Installs this checkout's package with a fault in one program. */
  installBroken(program: BrokenProgram): Promise<void>
  /** Starts a command line in her home. The last command replaces the shell if it begins with `exec`. */
  start(command: string): RunningProgram
  /** Runs a command line in her home. @returns its standard output @throws if it fails */
  run(command: string): Promise<string>
  /** Ends the ssh logins that the CLI or her own configuration has kept. */
  endLogins(): void
  /** Drops all of its packets until the result is disposed. */
  disconnect(): Disposable
}

const UID = 1500
const OFFLINE = 'table inet offline { chain output { type filter hook output priority 0; oifname eth0 drop; }; }'

/** Creates the laptop in the site's control network. Each project is a remote of the same name. */
export async function createLaptop(site: Site, hostname?: string): Promise<Laptop> {
  const laptop = await createBareLaptop(site.control.namespace, hostname)
  await addRemotes(site, join(laptop.home, site.product === 'lxd' ? '.config/lxc' : '.config/incus'))
  writeFileSync(join(laptop.home, '.npmrc'), `registry=${site.mirror.url}/npm/\n`)
  await runTool('chown', ['-R', `${UID}:${UID}`, laptop.home])
  return laptop
}

/** Creates the laptop in a network namespace, with an empty home. */
export async function createBareLaptop(namespace: string, hostname = 'laptop'): Promise<Laptop> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-laptop-'))
  const [home, prefix, shell] = [join(folder, 'home'), join(folder, 'usr'), join(folder, 'shell')]
  chmodSync(folder, 0o755)
  mkdirSync(join(prefix, 'bin'), { recursive: true })
  copyFileSync(process.execPath, join(prefix, 'bin/node'))
  mkdirSync(home)
  await runTool('chown', ['-R', `${UID}:${UID}`, home])
  // OpenSSH takes the home folder from the account rather than from $HOME.
  writeFileSync(join(folder, 'passwd'), `root:x:0:0::/root:/bin/sh\nada:x:${UID}:${UID}::${home}:/bin/bash\n`)
  mkdirSync(join(folder, 'ssh_config.d'))
  // The default key exchange takes a tenth of a CPU second, and a scenario logs in hundreds of times.
  writeFileSync(join(folder, 'ssh_config.d/cheap.conf'), 'KexAlgorithms ^curve25519-sha256\n')
  writeFileSync(shell, shellScript(folder, namespace, hostname), { mode: 0o755 })
  const start = (command: string) => startProgram(shell, ['sh', '-ec', command], { cwd: '/' })
  function endLogins(): void {
    for (const socket of globSync([join(folder, 'logins/*'), join(home, '.ssh/shared')]))
      spawnSync('ssh', ['-F', '/dev/null', '-S', socket, '-O', 'exit', 'kept'], { timeout: 10_000 })
  }
  async function install(file?: string): Promise<void> {
    const options = ['--global', '--offline', '--no-audit', '--prefix', prefix, '--cache', join(folder, 'npm')]
    await outputOf(
      startProgram('npm', ['install', ...options, file ?? (await findPackage())], { cwd: dirname(prefix) }),
    )
  }
  return {
    home,
    shell,
    endLogins,
    install,
    async installBroken(program) {
      using work = mkdtempDisposableSync(join(folder, 'build-'))
      await install(await makeBrokenPackage(program, work.path))
    },
    start,
    async run(command) {
      const { code, stdout, stderr } = await start(command).ended
      if (code !== 0) throw new Error(`${command}\nended with ${code}:\n${stdout}${stderr}`)
      return stdout.trim()
    },
    disconnect() {
      inNamespace(namespace, 'nft -f -', OFFLINE)
      return { [Symbol.dispose]: () => void inNamespace(namespace, 'nft delete table inet offline') }
    },
    [Symbol.dispose]() {
      endLogins()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

/** Installs the previous release, and lets the site's mirror serve the Node.js that its gateways download. */
export async function installPreviousRelease(site: Site, laptop: Laptop): Promise<void> {
  const { cliPackage, node } = await previousRelease()
  serveTarball(site.mirror.folder, node.name, node.tarball)
  await laptop.install(cliPackage)
}

/** Returns the npm package of the release in MUSTER_RELEASE, or else that of this checkout. */
async function findPackage(): Promise<string> {
  const release = process.env['MUSTER_RELEASE']
  if (release === undefined) return (await cachedCliPackage()).file
  const [file] = globSync('muster-cli-*.tgz', { cwd: release })
  if (file === undefined) throw new Error(`${release} has no npm package`)
  return resolve(release, file)
}

/** Writes what `lxc remote add` leaves behind, and makes the server trust the client. Incus does so for its projects only. */
async function addRemotes(site: Site, folder: string): Promise<void> {
  mkdirSync(join(folder, 'servercerts'), { recursive: true })
  const { cert, key } = createSelfSignedCertificate('ada@laptop')
  // The client of Incus sees only the server's folder.
  for (const path of [join(folder, 'client.crt'), join(site.folder, 'ada.crt')]) writeFileSync(path, cert)
  writeFileSync(join(folder, 'client.key'), key.reveal(), { mode: 0o600 })
  const names = site.clouds.map(({ name }) => name)
  const add = site.product === 'lxd' ? ['add'] : ['add-certificate', '--restricted', '--projects', names.join(',')]
  await site.lxc(['config', 'trust', ...add, join(site.folder, 'ada.crt'), '--name', 'ada'])
  for (const name of names) copyFileSync(join(site.folder, 'lxd/server.crt'), join(folder, `servercerts/${name}.crt`))
  const remotes = names.map((name) => [
    name,
    { addr: SITE_URL, auth_type: 'tls', project: name, protocol: site.product },
  ])
  const config = { 'default-remote': names[0], remotes: Object.fromEntries(remotes) }
  writeFileSync(join(folder, 'config.yml'), stringify(config))
}

/** The checkout is hidden, so that the installed packages must be complete. Each laptop keeps its logins apart. */
function shellScript(folder: string, namespace: string, hostname: string): string {
  return `#!/bin/sh
[ $# -gt 0 ] || set -- bash
exec nsenter --net=/run/netns/${namespace} unshare --mount --uts sh -ec '
  echo ${hostname} > /proc/sys/kernel/hostname
  mount --bind "$0/passwd" /etc/passwd
  mount --bind "$0/ssh_config.d" /etc/ssh/ssh_config.d
  install -d -m 700 -o ${UID} "$0/logins" /tmp/muster-${UID}
  mount --bind "$0/logins" /tmp/muster-${UID}
  cd "$0/home"
  mount -t tmpfs tmpfs "${PROJECT_ROOT}"
  exec setpriv --reuid ${UID} --regid ${UID} --clear-groups --pdeathsig KILL \\
    env -i HOME="$0/home" USER=ada LANG=C.UTF-8 TERM="$TERM" PATH="$0/usr/bin:/usr/bin:/bin" "$@"' '${folder}' "$@"
`
}
