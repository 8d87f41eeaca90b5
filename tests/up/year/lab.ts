import { join } from 'node:path'
import type { FilePath } from '@muster/clusters/definition/edit-definition.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { expect } from 'vitest'
import type { Workstation } from '../../machines/workstation.ts'
import { until } from '../../until.ts'
import { editDefinition } from '../edit-definition.ts'
import { hostNameOf, type Instance, listInstances, listVolumes } from '../instances.ts'
import { createLaptop, type Laptop } from '../laptop.ts'
import type { Site } from '../site.ts'

/** The cluster of the `year` test, and everything that must stay true of it. */
export interface Lab {
  /** Holds what an operation starts for the later ones. */
  readonly stack: AsyncDisposableStack
  readonly site: Site
  /** The owner's laptop. */
  ada: Laptop
  /** A colleague's, which has only her key and an invitation. */
  readonly emmy: Laptop
  /** The uid of each account. */
  readonly accounts: Map<string, string>
  readonly packages: string[]
  /** Each of Ada's jobs leaves a file of its name in her `results`. */
  readonly batchJobs: string[]
  /** The names of Emmy's jobs by ID, until she has fetched their results. */
  readonly runs: Map<string, string>
  /** The jobs that were in the queue when the test ended a machine. Only these may start more than once. */
  readonly endangered: Set<string>
  /** The name of every instance that has been seen. */
  readonly instances: Set<string>
  readonly random: Random
  version: string
  /** The workstations that run workers, by name. */
  readonly lent: Map<string, Workstation>
}

export const MAX_WORKERS = 2
/**
 * The timeout covers the two minutes for which Slurm holds back a requeued job, and a new worker on a busy host. Most
 * polls start the CLI, so they are rare.
 */
export const PATIENCE = { timeoutMs: 6 * 60_000, everyMs: 4000 }

/** Runs a script on the head, or on `WORKER.lab`. It fails rather than ask about a host key. */
export function ssh(laptop: Laptop, script: string, host = 'lab'): Promise<string> {
  return laptop.run(`ssh -o BatchMode=yes ${host} bash -e <<'SCRIPT'\n{\n${script}\n} </dev/null\nSCRIPT`)
}

/** A script that waits until a command succeeds. */
export function waitFor(command: string, seconds = PATIENCE.timeoutMs / 1000): string {
  return `timeout ${seconds} sh -c 'until ${command}; do sleep 1; done'`
}

/** Repeats a check until it passes. @returns its result @throws its last failure */
export async function eventually<T>(check: () => Promise<T>): Promise<T> {
  let failure: unknown
  const attempt = () =>
    check().then(
      (result) => ({ result }),
      (error: unknown) => {
        failure = error
        return undefined
      },
    )
  return (await until('a check', attempt, PATIENCE).catch(() => Promise.reject(failure))).result
}

/** Runs `muster up` on Ada's laptop. @returns all that it has printed */
export function up({ ada }: Lab, options = ''): Promise<string> {
  return ada.run(`muster up --yes ${options} 2>&1`)
}

/** Sets one value in Ada's definition file, or removes it. */
export function editLab({ ada }: Lab, path: FilePath, value: unknown): void {
  editDefinition(join(ada.home, 'lab.yaml'), path, value)
}

/** Creates a computer that has the CLI and the cloud's credentials, but no state of Muster. */
export async function addComputer({ stack, site }: Lab, hostname: string): Promise<Laptop> {
  const computer = stack.use(await createLaptop(site, hostname))
  await computer.install()
  return computer
}

/** The users whom Ada recognizes when she reviews who has access. */
export function listOtherUsers({ accounts }: Lab): readonly string[] {
  return [...accounts.keys()].filter((name) => name !== 'ada')
}

/** Adds a student, whose key stays on Ada's laptop. @returns her name */
export async function addUser(lab: Lab): Promise<string> {
  const name = `student${lab.accounts.size}`
  await lab.ada.run(`ssh-keygen -q -t ed25519 -N '' -f .ssh/${name}
    muster cluster user add lab ${name} --key .ssh/${name}.pub --yes
    muster cluster ssh-config lab --user ${name} --host ${name}`)
  expect(await ssh(lab.ada, 'id -un', name)).toBe(name)
  await rememberAccount(lab, name)
  return name
}

export async function readStatus({ ada }: Lab) {
  return JSON.parse((await ada.start('muster status --json').ended).stdout)
}

/** Sends Emmy the current invitation. */
export async function invite({ ada, emmy }: Lab): Promise<void> {
  const { invitations } = JSON.parse(await ada.run('muster cluster user list lab --invitations --json'))
  await emmy.run(`muster cluster ssh-config ${invitations.emmy} --yes`)
}

/**
 * Submits a job as Ada. On SIGTERM it saves a checkpoint and exits with 0, but without its result.
 * @param work - a shell command
 */
export async function submitBatchJob(lab: Lab, work: string, options = ''): Promise<{ id: string; name: string }> {
  const name = `job-${lab.batchJobs.length}`
  const script = `trap "sleep 2; touch checkpoints/${name}; exit 0" TERM; uname -n >>starts/${name}; ${work}; touch results/${name}`
  const id = await ssh(
    lab.ada,
    `mkdir -p checkpoints starts results; sbatch --parsable --job-name=${name} --output=/dev/null ${options} --wrap '${script}'`,
  )
  lab.batchJobs.push(name)
  return { id, name }
}

/** Options of `sbatch` from each row of the table in docs/reference/slurm.md that two small workers can run. */
const JOB_OPTIONS = [
  '--cpus-per-task=2 --time=60',
  '--ntasks=3 --time=5:00:00',
  '--mincpus=2 --mem=1G',
  '--ntasks=8 --overcommit',
  '--nodes=2',
  '--nodes=1-4 --spread-job',
  '--exclusive',
  '--exclusive=user',
  '--mem=0',
  '--constraint=cloud-a --partition=main',
  '--account=elsewhere --qos=long',
  '--begin=now+20 --time-min=5',
  '--dependency=singleton',
  '--prefer=cloud-a --nice=100 --hint=nomultithread',
]

/** Allows the jobs that are in the queue now to start again. */
export async function endangerJobs({ ada, endangered }: Lab): Promise<void> {
  for (const name of (await ssh(ada, 'squeue -h -o %j')).split('\n')) endangered.add(name)
}

/** Submits one job for each user. */
export async function submitJobs(lab: Lab): Promise<void> {
  const name = `run-${lab.batchJobs.length}.txt`
  const run = `mkdir -p project; cd project; muster run --detach -- sh -c 'sleep 8; id -un >${name}'`
  const options = JOB_OPTIONS[lab.random.integer(JOB_OPTIONS.length)]
  const [id] = await Promise.all([lab.emmy.run(run), submitBatchJob(lab, 'sleep 8', options)])
  lab.runs.set(id, name)
}

/** Waits for an empty queue, and fetches Emmy's results. */
export async function finishJobs(lab: Lab): Promise<void> {
  await ssh(lab.ada, waitFor('jobs=$(squeue -h) && [ -z "$jobs" ]'))
  await checkJobs(lab)
}

/** Every job is either in the queue, or has its result, and Muster has not ended any. */
async function checkJobs({ ada, emmy, batchJobs, runs, endangered }: Lab): Promise<void> {
  const known = (await ssh(ada, 'squeue -h -o "%i %j"; ls results')).split(/\s+/)
  expect(
    batchJobs.filter((name) => !known.includes(name)),
    'lost jobs',
  ).toEqual([])
  const restarted = await ssh(ada, `cd starts; awk 'FNR == 2 { print FILENAME }' /dev/null $(ls)`)
  expect(
    restarted.split('\n').filter((name) => name !== '' && !endangered.has(name)),
    'restarted jobs',
  ).toEqual([])
  for (const [id, name] of runs) {
    if (known.includes(id)) continue
    expect(await emmy.run(`cd project; muster logs ${id} >&2; cat ${name}`)).toBe('emmy')
    runs.delete(id)
  }
}

/** `status` is green, and lists exactly the machines that the cloud runs. */
async function checkStatus(lab: Lab): Promise<void> {
  const { status } = await readStatus(lab)
  expect(status.state, status.reason).toBe('ready')
  const instances = await listInstances(lab)
  const names = await Promise.all(instances.map((one) => (one.isGateway ? 'gateway' : hostNameOf(lab, one))))
  const lent = Array.from(lab.lent, (_, slot) => `worker-own-${slot}`)
  expect([...names, ...lent].sort()).toEqual(['gateway', ...status.machines.map(({ name }: Instance) => name)].sort())
}

/** Checks all that must hold after an operation. Once `status` is green, nothing gets a second try. */
export async function checkLab(lab: Lab): Promise<void> {
  const { ada, emmy, accounts, packages } = lab
  await eventually(() => checkStatus(lab))
  const facts = [...accounts.keys()].map((name) => `echo $(id -u ${name}) $(sudo stat -c %u /home/${name}/notes)`)
  expect(await ssh(ada, facts.join('\n'))).toBe(Array.from(accounts.values(), (uid) => `${uid} ${uid}`).join('\n'))
  await ssh(
    emmy,
    `echo more >>/home/shared/paper; grep -q draft /home/shared/paper; dpkg -s bash ${packages.join(' ')} >/dev/null`,
  )
  expect(await ssh(ada, 'sudo muster-agent --version')).toContain(lab.version)
  await checkJobs(lab)
  // The home, and the gateway's state.
  expect(await listVolumes(lab)).toHaveLength(2)
}

/** Gives a user a file, and remembers her uid. */
export async function rememberAccount({ ada, accounts }: Lab, name: string): Promise<void> {
  accounts.set(name, await ssh(ada, `sudo -u ${name} touch /home/${name}/notes; id -u ${name}`))
}
