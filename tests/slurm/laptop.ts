import {
  appendFileSync,
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { formatHosts, formatKnownHosts, formatRefreshing } from '@muster/cli/ssh/format-config.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { includeClusters, sshFilesOf, updateFile } from '@muster/runtime/workstation/ssh-config.ts'
import type { BatchQueue } from '@muster/vm-agent/batch/batch-system.ts'
import { createCondorQueue } from '@muster/vm-agent/batch/htcondor/queue.ts'
import { type CondorMachine, startCondorMachine } from '../htcondor/condor-machine.ts'
import type { Need } from '../needs/catalog.ts'
import { outputOf, PROJECT_ROOT, type ProgramOptions, type RunningProgram, startProgram } from '../program.ts'
import { createLab } from '../rig/lab.ts'
import type { LinkRule } from '../rig/link-rule.ts'
import { copyTree } from '../trees/debian-tree.ts'
import { WITH_HTCONDOR } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { type SlurmMachine, startSlurmMachine } from './slurm-machine.ts'

/** Name of the only worker, which has 4 CPUs and 3000 MiB. */
export const WORKER = 'worker-north-0'

/** Below 1000, or Slurm's epilog would delete her home, which is in /tmp. */
const UID = 742

/** The batch systems that `muster run` supports. */
type Batch = 'Slurm' | 'HTCondor'
type Machine = Pick<SlurmMachine, 'program' | 'run'> & Pick<CondorMachine, 'output'>

/** The lab's home is in a temporary folder. It has no cgroups, so a policy enforces memory limits. */
const CONDOR_SETTINGS = `MEMORY = 3000
MOUNT_UNDER_SCRATCH = /none
MOUNT_PRIVATE_DEV_SHM = False
STARTER_UPDATE_INTERVAL = 2
use POLICY : Hold_If_Memory_Exceeded
`

/** What a cluster with this batch system needs. */
export function needsOf(batch: Batch): Need[] {
  return [batch === 'Slurm' ? 'slurm' : 'htcondor', 'sshd']
}

/** The queue of an HTCondor head, as its VM agent sees it. */
export function condorQueueOf(head: Machine): BatchQueue {
  return createCondorQueue({
    clock: systemClock,
    log: silentLog,
    connect: async () => undefined,
    run: async (argv, _signal, options) => (await head.output(argv, options?.input)) ?? '',
  })
}

/** A laptop on which `ssh lab` reaches a real cluster. She is an ordinary user, and there is no coordinator. */
export interface Laptop extends AsyncDisposable {
  readonly head: Machine
  readonly worker: Machine
  /** The user's home folder on the laptop, and on the cluster. */
  readonly home: string
  readonly clusterHome: string
  /** Creates a folder with these files, and returns its path. */
  project(files: Readonly<Record<string, string>>): string
  /** The command that runs a program on the laptop. */
  readonly enter: readonly [string, ...string[]]
  /** Starts `muster` in a folder. */
  muster(
    folder: string,
    args: readonly string[],
    env?: Readonly<Record<string, string>>,
    options?: ProgramOptions,
  ): RunningProgram
  /** Requeues a job, or one runner of a sweep, without the two minutes that Slurm would let it wait. */
  requeue(job: string, runner?: string): Promise<void>
  /** Drops all of the laptop's packets, or stops doing so. */
  setOffline(isOffline: boolean): void
}

/** Waits until a program has printed something, on either stream. */
export function printed(program: RunningProgram, pattern: RegExp): Promise<RegExpExecArray> {
  return until(String(pattern), () => {
    const text = program.stdout() + program.stderr()
    if (!pattern.test(text) && program.child.exitCode !== null) throw new Error(`it has exited:\n${text}`)
    return pattern.exec(text) ?? undefined
  })
}

/** The command with which a job waits for a file in the home. */
export const awaitGate = (name: string): string => `until [ -e ~/${name} ]; do sleep 0.1; done`

/** Starts the cluster, and waits until its worker is idle. @param link - between the laptop and the cluster; needs `slow-links` */
export async function startLaptop(batch: Batch = 'Slurm', link?: LinkRule): Promise<Laptop> {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'muster-run-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const lab = createLab([{ name: 'north' }, ...(link ? [{ name: 'home' }] : [])])
  stack.defer(() => lab.remove())
  const tree = batch === 'HTCondor' ? stack.use(await copyTree(WITH_HTCONDOR)).root : undefined
  const [home, clusterHome, key] = [join(folder, 'Emmy N'), join(folder, 'home'), join(folder, 'key')]
  mkdirSync(clusterHome)
  chmodSync(folder, 0o755)
  chownSync(clusterHome, UID, UID)
  await outputOf(startProgram('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', key]))
  const settings = [`HostKey ${key}`, `AuthorizedKeysFile ${key}.pub`, 'StrictModes no', 'UsePAM no']
  writeFileSync(join(folder, 'sshd_config'), `${settings.join('\n')}\n`)

  const hosts = {
    head: lab.addHost('north', 'head-0'),
    worker: lab.addHost('north', WORKER),
    laptop: lab.addHost(link ? 'home' : 'north', 'laptop'),
  }
  if (link) await lab.setLink(link)
  const values = {
    'cluster.secret.munge': '0f'.repeat(32),
    'cluster.secret.condor': '0f'.repeat(32),
    'service.head.address': hosts.head.address,
    'self.cloud': 'north',
  }
  const start = (role: 'head' | 'worker') => {
    const size = { cpus: 4, memoryMiB: 3000 }
    const { name } = hosts[role]
    const cluster = {
      cluster: 'lab',
      name,
      service: role,
      cloud: 'north',
      users: [],
      home: { type: 'mounted' as const },
    }
    const machine =
      tree === undefined
        ? startSlurmMachine(hosts[role], folder, { ...size, context: `slurm-${role}`, values })
        : startCondorMachine(
            hosts[role],
            { tree, folder },
            {
              context: `condor-${role}`,
              values,
              facts: { ...size, cluster },
              hosts: `127.0.0.1 localhost\n${hosts.head.address} head-0\n${hosts.worker.address} ${WORKER}\n`,
              settings: CONDOR_SETTINGS,
              shared: [folder, folder],
            },
          )
    stack.defer(async () => void (await machine.program.stop('SIGKILL')))
    return machine
  }
  const [head, worker] = [start('head'), start('worker')]
  if (tree === undefined) appendFileSync(join(folder, 'head-0/etc/hosts'), `${hosts.worker.address} ${WORKER}\n`)
  const listStates = tree === undefined ? 'sinfo -h -N -o %t' : 'condor_q >/dev/null && condor_status -af Activity'
  await until('an idle worker', async () => /^idle$/im.test(await head.run(listStates)) || undefined)
  if (tree !== undefined) {
    const service = { name: 'worker', min: 0, max: 1, slots: 4, idleMs: 1 }
    const shape = { service, cloud: 'north', maxCount: 1, memoryMiB: 2550, features: [] }
    await condorQueueOf(head).reconcilePlaceholders?.([shape], new AbortController().signal)
  }
  const accounts = readFileSync(`${tree ?? ''}/etc/passwd`, 'utf8')
  writeFileSync(join(folder, 'passwd'), `${accounts}emmy:*:${UID}:${UID}::${clusterHome}:/bin/bash\n`)
  for (const machine of [head, worker])
    await machine.run(
      `mount --bind ${folder}/passwd /etc/passwd; mount -t tmpfs tmpfs /var/tmp; mkdir /run/sshd; /usr/sbin/sshd -f ${folder}/sshd_config`,
    )

  const config = join(home, '.ssh/config')
  const files = sshFilesOf(config, 'lab')
  const hostKey = readFileSync(`${key}.pub`, 'utf8').trim()
  const target = {
    ...{
      host: 'lab',
      cluster: 'lab',
      user: 'emmy',
      identity: key,
      head: { service: 'head', address: hosts.head.address },
    },
    hostKeys: new Map(['head', 'worker'].map((service) => [service, hostKey])),
  }
  await updateFile(files.knownHosts, formatKnownHosts(target))
  await updateFile(files.hosts, formatHosts(target, { knownHosts: files.knownHosts, config }))
  await updateFile(files.entry, formatRefreshing('lab', files, ['false']))
  await includeClusters(config)

  const variables = [`HOME=${home}`, 'XDG_CONFIG_HOME=', 'XDG_STATE_HOME=', 'MUSTER_SERVER=', 'MUSTER_CLUSTER=']
  const enter = ['nsenter', `--net=/run/netns/${hosts.laptop.namespace}`, 'env', ...variables] as const
  const started = stack.move()
  return {
    ...{ head, worker, home, clusterHome, enter },
    project(contents) {
      const project = mkdtempSync(join(home, "my project's "))
      for (const [name, text] of Object.entries(contents)) {
        mkdirSync(dirname(join(project, name)), { recursive: true })
        writeFileSync(join(project, name), text)
      }
      return project
    },
    muster(cwd, args, env = {}, options = {}) {
      const more = Object.entries(env).map(([name, value]) => `${name}=${value}`)
      const program = startProgram(enter[0], [...enter.slice(1), ...more, join(PROJECT_ROOT, 'bin/muster'), ...args], {
        ...options,
        cwd,
      })
      started.defer(async () => void (await program.stop('SIGKILL')))
      return program
    },
    async requeue(id, runner) {
      if (batch === 'HTCondor') return void (await head.run(`condor_vacate_job ${id}.${runner ?? 0}`))
      const job = runner === undefined ? id : `${id}_${runner}`
      await head.run(`scontrol requeue ${job}`)
      await until('a requeued job', async () => (await head.run(`squeue -h -j ${job} -o %t`)) === 'PD\n' || undefined)
      await head.run(`scontrol update JobId=${job} StartTime=now+2`)
    },
    setOffline: (isOffline) => (isOffline ? lab.unplug(hosts.laptop) : lab.heal()),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}
