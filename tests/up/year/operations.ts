import type { FilePath } from '@muster/clusters/definition/edit-definition.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { expect } from 'vitest'
import type { Need } from '../../needs/catalog.ts'
import { CURRENT_VERSION } from '../../releases/previous-release.ts'
import { until } from '../../until.ts'
import { allowForUpgrade, findInstance, inCloud, inInstance, listInstances, listVolumes, runOn } from '../instances.ts'
import { restoreBackup } from './backup.ts'
import {
  destroyGateway,
  loseGatewayState,
  renewCredentials,
  takeOver,
  updateSystems,
  workFromDesktop,
} from './gateway.ts'
import {
  addUser,
  editLab,
  endangerJobs,
  eventually,
  finishJobs,
  invite,
  type Lab,
  listOtherUsers,
  PATIENCE,
  readStatus,
  ssh,
  submitBatchJob,
  up,
  waitFor,
} from './lab.ts'
import { lendMachines, withOwnAgent } from './own-machines.ts'
import { stealLaptop } from './theft.ts'

/** Small packages that the image lacks and the mirror has. */
export const PACKAGES = ['bc', 'ed', 'tree', 'time']

const JOB_STATE = '/srv/home/state/slurm/slurmctld/job_state'
/** About how long a new worker applies its context. */
const APPLY_MS = 10_000

/** Does something to the cluster, and checks its direct effect. Only `run`, `log-in`, `upgrade` and `WHILE_ASLEEP` may find it asleep. */
type Operation = (lab: Lab, isAsleep: boolean) => Promise<unknown>

function upWith(lab: Lab, path: FilePath, value: unknown): Promise<string> {
  editLab(lab, path, value)
  return up(lab)
}

/** Starts a job that runs until it is released. @returns once it runs */
async function occupyWorker(lab: Lab) {
  const { id, name } = await submitBatchJob(lab, 'until [ -e go-$SLURM_JOB_NAME ]; do sleep 1; done')
  const worker = await ssh(lab.ada, `${waitFor(`[ -s starts/${name} ]`)}; cat starts/${name}`)
  return { id, name, worker, release: () => ssh(lab.ada, `touch go-${name}`) }
}

/** Runs an operation under a job, which must neither end nor start again. The operation gets that job's worker. */
function underJob(operation: (lab: Lab, worker: string) => Promise<unknown>): Operation {
  return async (lab, isAsleep) => {
    if (isAsleep) return operation(lab, '')
    const { id, name, worker, release } = await occupyWorker(lab)
    // Slurm saves its state up to 5 s after a change, and a job that is not in that state is lost with the head.
    const isSaved = `grep -qa saved-${name} ${JOB_STATE}`
    await ssh(lab.ada, `scontrol update JobId=${id} Comment=saved-${name}; sudo ${waitFor(isSaved)}`)
    await operation(lab, worker)
    await eventually(release)
    return expect(await ssh(lab.ada, `${waitFor(`[ -e results/${name} ]`)}; cat starts/${name}`)).toBe(worker)
  }
}

/** Ends a worker under a job. Without `--force`, the machine shuts down in order, and the job saves a checkpoint. */
function loseWorker(command: string, ...options: readonly string[]): Operation {
  return async (lab) => {
    const { id, name, worker, release } = await occupyWorker(lab)
    await endangerJobs(lab)
    await inCloud(lab, command, ...options, (await findInstance(lab, worker)).name)
    const isRequeued = `scontrol show job ${id} | grep -q Restarts=1`
    await ssh(lab.ada, options.includes('--force') ? waitFor(isRequeued, 180) : `${isRequeued}; ls checkpoints/${name}`)
    await release()
  }
}

async function lose(lab: Lab, command: 'stop' | 'delete', machine: string): Promise<string> {
  const { name } = await findInstance(lab, machine)
  if (machine !== 'gateway') await endangerJobs(lab)
  await inCloud(lab, command, '--force', name)
  return name
}

async function resizeWorkers(lab: Lab): Promise<void> {
  const cpus = /cpus: 2\b/.test(await lab.ada.run('grep "name: worker" lab.yaml')) ? 4 : 2
  await up(lab, `--cpus ${cpus}`)
  const { worker, release } = await occupyWorker(lab)
  expect((await findInstance(lab, worker)).cpus).toBe(cpus)
  await release()
}

async function resizeHead(lab: Lab): Promise<void> {
  const [flavor, cpus] = (await lab.ada.run('cat lab.yaml')).includes('cloud-a: large') ? ['medium', 2] : ['large', 4]
  await upWith(lab, ['services', 0, 'flavor', 'names', 'cloud-a'], flavor)
  expect((await findInstance(lab, 'head-0')).cpus).toBe(cpus)
}

async function growHome(lab: Lab): Promise<void> {
  const size = Number(/sizeGiB: (\d+)/.exec(await lab.ada.run('cat lab.yaml'))?.[1]) + 1
  await upWith(lab, ['services', 0, 'volumes', 0, 'sizeGiB'], size)
  expect(JSON.stringify(await listVolumes(lab))).toContain(`"${size}GiB"`)
}

function setPackages({ ada }: Lab, packages: readonly string[]): Promise<string> {
  return ada.run(`sed -i /^packages:/d lab.yaml; echo 'packages: [${packages.join(', ')}]' >>lab.yaml`)
}

async function addPackage(lab: Lab): Promise<void> {
  lab.packages.push(...PACKAGES.slice(lab.packages.length).slice(0, 1))
  await setPackages(lab, lab.packages)
  await up(lab)
  await ssh(lab.ada, `srun dpkg -s ${lab.packages.join(' ')}`)
}

/** No job starts until the name is corrected. */
async function misspellPackage(lab: Lab): Promise<void> {
  await setPackages(lab, [...lab.packages, 'no-such-package'])
  await up(lab, '--no-wait')
  await eventually(async () => expect((await readStatus(lab)).status.reason).toContain('no-such-package'))
  await ssh(lab.ada, waitFor('! sinfo -hN -o %t | grep -qxE "(idle|mix|alloc)-?"', 60))
  const { name } = await submitBatchJob(lab, 'true')
  await expect(ssh(lab.ada, waitFor(`[ -e starts/${name} ]`, 15))).rejects.toThrow('124')
  await setPackages(lab, lab.packages)
  await up(lab)
}

/** Ada disowns one of her ssh keys when she removes a device. No machine accepts it afterward, even one that was asleep. */
async function removeDevice(lab: Lab): Promise<void> {
  const { ada, lent } = lab
  const others = [...listOtherUsers(lab), ...lent.keys()]
  await ada.run(`rm -f old old.pub old.key; ssh-keygen -q -t ed25519 -N '' -f old
    muster cluster user add lab ada --key old.pub --yes; muster device export --new-key old old.key
    muster device remove old --keep ${others.join()} --yes`)
  await invite(lab)
  const login =
    'ssh -F /dev/null -oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -i old localhost'
  await ada.run('rsync old lab:')
  await expect(ssh(ada, `${login} true`)).rejects.toThrow('Permission denied')
}

/** Leaves the previous release, on which a year with this operation starts. */
async function upgrade(lab: Lab): Promise<void> {
  lab.version = CURRENT_VERSION
  await allowForUpgrade(lab)
  await lab.ada.install()
  await up(lab)
  expect(await ssh(lab.ada, 'srun sudo muster-agent --version')).toContain(lab.version)
  await lab.emmy.install()
}

const SCHEDULE = '0 3 1 1 * true'

async function downAndUp(lab: Lab, isAsleep: boolean): Promise<void> {
  if (!isAsleep) await finishJobs(lab)
  if (!isAsleep) await ssh(lab.ada, `echo '${SCHEDULE}' >schedule; scrontab schedule`)
  await lab.ada.run('mkdir -p elsewhere; cd elsewhere; muster down --yes')
  expect(await listInstances(lab)).toEqual([])
  await lab.ada.run('cd elsewhere; muster up lab --yes 2>&1; [ ! -e lab.yaml ]')
  await invite(lab)
  if (isAsleep) return
  expect((await ssh(lab.ada, 'scrontab -l; squeue -h -o %r; scrontab -r')).split(/\n+/)).toEqual([
    SCHEDULE,
    'BeginTime',
  ])
}

/** The next operation finds the cluster asleep. */
async function sleep(lab: Lab): Promise<void> {
  await upWith(lab, ['sleepAfter'], '30s')
  await finishJobs(lab)
  await eventually(async () => expect((await listInstances(lab)).filter(({ isRunning }) => isRunning)).toHaveLength(1))
  await eventually(async () => expect((await readStatus(lab)).status.state).toBe('asleep'))
  for (const laptop of [lab.ada, lab.emmy]) expect(await laptop.run('muster status 2>&1')).toContain('asleep')
  await lab.ada.run('sed -i /^sleepAfter:/d lab.yaml')
  expect((await listInstances(lab)).filter(({ isGateway }) => !isGateway)).toMatchObject([{ isRunning: false }])
}

async function logInTenTimes({ ada, emmy }: Lab, isAsleep: boolean): Promise<void> {
  const commands = ['rsync lab:notes copy', ...Array.from({ length: 4 }, () => 'ssh lab "sinfo && cat notes"')]
  const outputs = await Promise.all([ada, emmy].flatMap((laptop) => commands.map((one) => laptop.run(`${one} 2>&1`))))
  expect(/waking/i.test(outputs.join())).toBe(isAsleep)
}

async function listWorkers(lab: Lab): Promise<readonly string[]> {
  const { status } = await readStatus(lab)
  return status.machines.map(({ name }: { name: string }) => name).filter((name: string) => name.startsWith('worker'))
}

/** @returns a function that counts the instances that have been launched since the last worker was deleted */
async function emptyCluster(lab: Lab): Promise<() => number> {
  await finishJobs(lab)
  // The cloud is cheaper to poll than the CLI.
  await eventually(async () => expect(await listInstances(lab)).toHaveLength(2))
  await eventually(async () => expect(await listWorkers(lab)).toEqual([]))
  const before = lab.instances.size
  return () => lab.instances.size - before
}

/** A worker that an administrator has drained outlives the one that takes over its jobs. */
async function drainWorker(lab: Lab): Promise<void> {
  await finishJobs(lab)
  const { worker, release } = await occupyWorker(lab)
  await ssh(lab.ada, `sudo scontrol update NodeName=${worker} State=DRAIN Reason=inspection`)
  await release()
  await submitBatchJob(lab, 'true')
  await finishJobs(lab)
  await eventually(async () => expect(await listWorkers(lab)).toEqual([worker]))
  expect(await lab.ada.run('muster status')).toContain('drained: inspection')
  await ssh(lab.ada, `sudo scontrol update NodeName=${worker} State=RESUME`)
}

async function limitUser(lab: Lab): Promise<void> {
  const launches = await emptyCluster(lab)
  await ssh(lab.ada, 'sudo sacctmgr --immediate modify user ada set MaxJobs=1')
  // The head adds these nodes at its first poll after the last worker has gone.
  await eventually(async () => expect(await ssh(lab.ada, 'sinfo')).toContain('on-demand-'))
  await ssh(lab.ada, 'sbatch --test-only --wrap true')
  await ssh(lab.ada, 'sbatch --array=1-4 --exclusive --output=/dev/null --wrap "sleep 3"')
  await finishJobs(lab)
  expect(launches()).toBe(1)
  await ssh(lab.ada, 'sudo sacctmgr --immediate modify user ada set MaxJobs=-1')
}

/** Muster does not interpret `MinNodes`, so only the rule against launching in vain can catch this job. */
async function stallJob(lab: Lab): Promise<void> {
  const launches = await emptyCluster(lab)
  await ssh(lab.ada, 'sudo scontrol create PartitionName=wide Nodes=ALL MinNodes=2')
  const { id } = await submitBatchJob(lab, 'true', '--partition=wide --nodes=1')
  await eventually(async () =>
    expect(await lab.ada.run('muster status')).toMatch(new RegExp(`did not start on idle.* job ${id}`)),
  )
  await eventually(async () => expect(await listWorkers(lab)).toEqual([]))
  expect(launches()).toBe(1)
  await ssh(lab.ada, 'sudo scontrol update PartitionName=wide MinNodes=1')
  await finishJobs(lab)
  await ssh(lab.ada, 'sudo scontrol delete PartitionName=wide')
}

/** Runs an operation on a new worker, at a random moment of its first apply. A job that must not be killed waits for it. */
function duringApply(operation: (lab: Lab, worker: string) => Promise<unknown>): Operation {
  return async (lab) => {
    await emptyCluster(lab)
    const before = (await listInstances(lab)).map(({ name }) => name)
    const { name } = await submitBatchJob(lab, 'sleep 20', '--exclusive --no-requeue')
    const findApplying = async () => {
      const readName = 'test -e /var/lib/muster/assignment.json; uname -n | grep ^worker'
      const [newest] = (await listInstances(lab)).filter(({ name }) => !before.includes(name))
      return newest && (await inInstance(lab, newest.name, readName).catch(() => undefined))
    }
    const worker = await until('a worker with an assignment', findApplying, { ...PATIENCE, everyMs: 1000 })
    await systemClock.sleep(lab.random.integer(APPLY_MS), new AbortController().signal)
    await operation(lab, worker)
    await ssh(lab.ada, waitFor(`[ -e results/${name} ]`))
  }
}

function replaceWorker({ ada }: Lab, worker: string): Promise<string> {
  return ada.run(`muster machine replace lab/${worker} --yes`)
}

/** A drain outlasts restarts of the agent and of slurmd, and the loss of the node. */
async function cordonWorker(lab: Lab, worker: string): Promise<void> {
  await lab.ada.run(`muster machine drain lab/${worker} --wait`)
  const isDrained = `sinfo -hN -n ${worker} -o %t | grep -qx drain`
  await runOn(
    lab,
    worker,
    `systemctl stop slurmd; systemctl restart muster-agent; scontrol delete NodeName=${worker}; systemctl start slurmd`,
  )
  // The agent would drain it again, but with a reason.
  await ssh(lab.ada, waitFor(`${isDrained} && sinfo -hN -n ${worker} -o %E | grep -qx none`, 60))
  await lab.ada.run(`muster machine resume lab/${worker}`)
  await ssh(lab.ada, waitFor(`! ${isDrained}`))
}

/** The new head's queue is from before the end of a run, which must neither keep its worker nor run again. */
async function loseHeadAfterJob(lab: Lab): Promise<void> {
  await finishJobs(lab)
  const script = 'echo started >>/home/shared/starts; until [ -e /home/shared/go ]; do sleep 1; done; exit 3'
  await ssh(lab.ada, 'sudo rm -f /home/shared/starts /home/shared/go')
  const id = await lab.emmy.run(`mkdir -p project; cd project; muster run --detach -- sh -c '${script}'`)
  // Slurm saves its state up to 5 s after a change. Restoring a copy makes sure that the job's end is not in it.
  await ssh(
    lab.ada,
    `${waitFor('[ -s /home/shared/starts ]')}
     sudo scontrol update JobId=${id} Comment=before-${id}-end
     sudo ${waitFor(`grep -qa before-${id}-end ${JOB_STATE}`)}
     sudo cp ${JOB_STATE} ${JOB_STATE}.before
     touch /home/shared/go; ${waitFor('jobs=$(squeue -h) && [ -z "$jobs" ]')}
     sudo pkill -STOP -x slurmctld; sudo mv ${JOB_STATE}.before ${JOB_STATE}; sync`,
  )
  await inCloud(lab, 'delete', '--force', (await findInstance(lab, 'head-0')).name)
  await eventually(() => ssh(lab.ada, `scontrol show job ${id}`))
  await emptyCluster(lab)
  expect(await ssh(lab.ada, 'cat /home/shared/starts')).toBe('started')
}

/** The new head has the same host key, and no login in between fails for a key. */
async function destroyHead(lab: Lab): Promise<void> {
  const { ada } = lab
  const readHostKey = () => ssh(ada, 'ssh-keyscan -t ed25519 localhost 2>/dev/null | grep -v "^#"')
  const hostKey = await readHostKey()
  await lose(lab, 'delete', 'head-0')
  const logIn = async () => {
    const { code, stderr } = await ada.start('ssh -o BatchMode=yes -o ConnectTimeout=2 lab true').ended
    expect(stderr).not.toMatch(/host key|permission denied/i)
    return code === 0 || undefined
  }
  await until('a new head', logIn, { ...PATIENCE, everyMs: 2000 })
  expect(await readHostKey()).toBe(hostKey)
}

/** A worker is launched for a job although no laptop is connected. */
async function disconnectLaptops(lab: Lab): Promise<void> {
  await emptyCluster(lab)
  const { id, name } = await submitBatchJob(lab, 'true', '--hold')
  using _offline = lab.ada.disconnect()
  await runOn(lab, 'head-0', `scontrol release ${id}; ${waitFor(`[ -e /home/ada/results/${name} ]`)}`)
}

export const OPERATIONS = {
  'drain-new-worker': duringApply(cordonWorker),
  'replace-new-worker': duringApply(replaceWorker),
  'lose-head-after-job': loseHeadAfterJob,
  'drain-worker': drainWorker,
  'limit-user': limitUser,
  'stall-job': stallJob,
  'restart-slurm': underJob(({ ada }) =>
    ssh(ada, 'sudo systemctl restart slurmdbd slurmctld; sudo scontrol reconfigure'),
  ),
  'resize-workers': resizeWorkers,
  'resize-head': underJob(resizeHead),
  'grow-home': growHome,
  'add-package': underJob(addPackage),
  'misspell-package': misspellPackage,
  'add-user': addUser,
  'remove-device': underJob(withOwnAgent('replaced', removeDevice)),
  upgrade: underJob(upgrade),
  'shut-down-worker': loseWorker('stop'),
  'reboot-worker': loseWorker('restart'),
  'power-off-worker': loseWorker('stop', '--force'),
  'destroy-worker': loseWorker('delete', '--force'),
  'power-off-head': underJob(async (lab) => {
    const name = await lose(lab, 'stop', 'head-0')
    expect(await lab.emmy.run('ssh lab "sinfo && cat notes" 2>&1')).not.toContain('asleep')
    expect((await findInstance(lab, 'head-0')).name).toBe(name)
  }),
  'destroy-head': underJob(destroyHead),
  'power-off-gateway': underJob((lab) => lose(lab, 'stop', 'gateway').then(() => up(lab))),
  'destroy-gateway': underJob(async (lab) => {
    await destroyGateway(lab)
    await up(lab)
    await invite(lab)
  }),
  'lose-gateway-state': underJob(withOwnAgent('kept', loseGatewayState)),
  'renew-credentials': renewCredentials,
  'update-systems': underJob(updateSystems),
  'work-from-desktop': underJob(workFromDesktop),
  'disconnect-laptops': disconnectLaptops,
  'restore-backup': restoreBackup,
  'steal-laptop': underJob(stealLaptop),
  'take-over': underJob(takeOver),
  'lend-machines': lendMachines,
  'down-and-up': downAndUp,
  sleep,
  'log-in': logInTenTimes,
  run: async ({ emmy }) => expect(await emmy.run('cd project; muster run -- id -un')).toBe('emmy'),
} satisfies Record<string, Operation>

export type OperationName = keyof typeof OPERATIONS

/** What operations need of the host, beyond the clouds. */
export const NEEDS: Partial<Record<OperationName, readonly Need[]>> = {
  'work-from-desktop': ['chromium'],
  'restore-backup': ['conda-channel'],
  'lend-machines': ['workstations'],
}

/** The losses that no other real cluster in the suite has, and a sleep. */
const SHORT_YEAR: readonly (readonly OperationName[])[] = [['destroy-head'], ['lose-gateway-state'], ['sleep', 'run']]

/** These change the laptop or the cluster for good, and not every other operation works afterward. */
const FINAL: readonly OperationName[] = ['steal-laptop', 'take-over', 'lend-machines']

/** The changes that may follow `sleep`. */
const WHILE_ASLEEP: readonly OperationName[] = [
  'resize-head',
  'grow-home',
  'add-package',
  'add-user',
  'remove-device',
  'power-off-gateway',
  'destroy-gateway',
  'down-and-up',
]

/** Chooses the order of the suite's few operations. */
export function chooseShortYear(random: Random): readonly OperationName[] {
  return shuffle(random, SHORT_YEAR).flat()
}

/**
 * Chooses a sequence with every operation. It starts with the upgrade, of a cluster that is awake or asleep. In the middle,
 * the order is random and the cluster sleeps three times. At the end, the gateway is renewed and lost with lent machines.
 */
export function chooseLongYear(random: Random): readonly OperationName[] {
  const ending: readonly OperationName[] = [...FINAL, 'remove-device', 'lose-gateway-state']
  const placed: readonly OperationName[] = ['sleep', 'log-in', 'run', 'upgrade', ...ending]
  const awake = (Object.keys(OPERATIONS) as OperationName[]).filter((name) => !placed.includes(name))
  const wakers = ['log-in' as const, 'run' as const, ...shuffle(random, WHILE_ASLEEP).slice(0, 1)]
  const middle = [...awake.map((name) => [name]), ...wakers.map((name) => ['sleep' as const, name])]
  const beginning: readonly OperationName[] = random.integer(2) === 0 ? ['upgrade'] : ['sleep', 'upgrade']
  return [...beginning, ...shuffle(random, middle).flat(), ...ending]
}

function shuffle<T>(random: Random, items: readonly T[]): readonly T[] {
  const left = [...items]
  return items.flatMap(() => left.splice(random.integer(left.length), 1))
}
