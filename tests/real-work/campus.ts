import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { startCondorMachine } from '../htcondor/condor-machine.ts'
import { type Mirror, startMirror } from '../image/mirror.ts'
import { runTool } from '../image/run-tool.ts'
import { startProgram } from '../program.ts'
import { createLab } from '../rig/lab.ts'
import { ip } from '../rig/namespaces.ts'
import { copyTree } from '../trees/debian-tree.ts'
import { WITH_HTCONDOR } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { createBareLaptop, type Laptop } from '../up/laptop.ts'
import { PROXY, startProxy } from './internet.ts'
import { MIRRORS, startServers } from './servers.ts'

/** A university's cluster, with nothing of Muster's on it. With Slurm, only its login node reaches the mirrors. */
export interface Campus {
  /** On it, `ssh campus` logs in as an ordinary user. */
  readonly laptop: Laptop
  readonly mirror: Mirror
  /** The number of ssh logins so far. */
  logins(): number
}

const UID = 4321
/** There is no default partition, and no accounting. */
const SLURM_CONFIG = `ClusterName=campus
SlurmctldHost=login
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SlurmdParameters=config_overrides
NodeName=node[1-2] CPUs=2 RealMemory=4000
PartitionName=short Nodes=ALL MaxTime=60
`
const CONDOR_CONFIG = `CONDOR_HOST = login
UID_DOMAIN = campus
FILESYSTEM_DOMAIN = campus
TRUST_UID_DOMAIN = True
SEC_DEFAULT_AUTHENTICATION_METHODS = FS, CLAIMTOBE
SEC_CLIENT_AUTHENTICATION_METHODS = FS, CLAIMTOBE
ALLOW_DAEMON = *
ALLOW_NEGOTIATOR = *
NUM_CPUS = 2
MEMORY = 4000
`

/** Starts sshd and a batch system in namespaces. `stack` stops them. @param hasInternet - replaces the mirrors with a proxy */
export async function startCampus(
  stack: AsyncDisposableStack,
  batch: 'Slurm' | 'HTCondor',
  hasInternet = false,
): Promise<Campus> {
  const folder = mkdtempSync(join(tmpdir(), 'muster-campus-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const lab = stack.adopt(createLab([{ name: 'campus' }]), (created) => created.remove())
  const mirror = stack.adopt(await startMirror(lab.gatewayOf('campus'), {}), (started) => started.remove())
  if (hasInternet) await startProxy(stack, lab.gatewayOf('campus'), folder)
  else await startServers(stack, lab.gatewayOf('campus'), mirror)
  const laptop = stack.use(await createBareLaptop(lab.addHost('campus', 'laptop').namespace))
  const login = lab.addHost('campus', 'login')
  const workers = ['node1', 'node2'].map((name) => lab.addHost('campus', name))
  for (const { namespace } of batch === 'Slurm' && !hasInternet ? workers : []) ip(['route delete default'], namespace)
  const hosts = [login, ...workers]

  const account = `al1815:*:${UID}:${UID}::/home/al1815:/bin/bash\n`
  const files = {
    'home/al1815/.config/muster/mirrors': Object.entries(hasInternet ? { proxy: PROXY } : MIRRORS)
      .map(([key, url]) => `${key}=${url}\n`)
      .join(''),
    passwd: readFileSync('/etc/passwd', 'utf8') + account,
    group: `${readFileSync('/etc/group', 'utf8')}physics:x:${UID}:\n`,
    hosts: `127.0.0.1 localhost\n${hosts.map(({ address, name }) => `${address} ${name}\n`).join('')}`,
    'munge.key': randomBytes(32),
    'slurm/slurm.conf': SLURM_CONFIG,
    'home/al1815/.ssh/authorized_keys': await laptop.run(`mkdir .ssh; cd .ssh
      printf '%s\\n' 'Host campus' 'HostName ${login.address}' 'User al1815' 'StrictHostKeyChecking accept-new' > config
      ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cat id_ed25519.pub`),
  }
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
  await runTool('chown', ['-R', `${UID}:${UID}`, join(folder, 'home/al1815')])
  await runTool('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'host-key')])

  if (batch === 'HTCondor') {
    const tree = stack.use(await copyTree(WITH_HTCONDOR)).root
    appendFileSync(join(tree, 'etc/passwd'), account)
    appendFileSync(join(tree, 'etc/group'), `physics:x:${UID}:\n`)
    writeFileSync(join(tree, 'etc/resolv.conf'), '')
    const start = (host: typeof login, daemons: string) => {
      const settings = `${CONDOR_CONFIG}DAEMON_LIST = MASTER ${daemons}\n`
      const parts = { values: {}, hosts: files.hosts, settings, shared: [join(folder, 'home'), '/home'] as const }
      return stack.adopt(
        startCondorMachine(host, { tree, folder }, parts),
        async ({ program }) => void (await program.stop('SIGKILL')),
      )
    }
    const head = start(login, 'COLLECTOR NEGOTIATOR SCHEDD')
    for (const worker of workers) start(worker, 'STARTD')
    await until('two workers', async () => /node1.*node2/s.test(await head.run('condor_status')) || undefined)
    await head.run('ssh-keygen -A; mkdir /run/sshd; /usr/sbin/sshd -f /dev/null -E /var/log/sshd')
    return { laptop, mirror, logins: () => countLogins(readFileSync(join(tree, 'var/log/sshd'), 'utf8')) }
  }

  const apart = ['unshare', '--mount', '--uts', '--ipc', '--pid', '--fork', '--kill-child', '--mount-proc']
  const script = join(import.meta.dirname, 'campus-machine.sh')
  const machines = hosts.map(({ namespace, name }) =>
    stack.adopt(
      startProgram('nsenter', [`--net=/run/netns/${namespace}`, ...apart, 'sh', script, folder, name]),
      async (machine) => void (await machine.stop('SIGKILL')),
    ),
  )
  const log = () => machines.map((machine) => machine.stderr()).join('')
  const isIdle = async () => (await laptop.start('ssh campus sinfo -h -o %t').ended).stdout === 'idle\n' || undefined
  await until('idle workers', isIdle, { everyMs: 1000 }).catch((cause: unknown) => {
    throw new Error(`The campus did not start:\n${log()}`, { cause })
  })
  return { laptop, mirror, logins: () => countLogins(log()) }
}

const countLogins = (log: string) => log.split('Accepted publickey').length - 1
