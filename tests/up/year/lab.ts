import type { Random } from '@muster/runtime/time/random.ts'
import { expect } from 'vitest'
import { until } from '../../until.ts'
import { hostNameOf, type Instance, listInstances } from '../instances.ts'
import type { Laptop } from '../laptop.ts'
import type { Site } from '../site.ts'

/** The cluster of the `year` test, and everything that must stay true of it. */
export interface Lab {
  readonly site: Site
  /** The owner's laptop. */
  readonly ada: Laptop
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
}

export const MAX_WORKERS = 2
/** Covers the two minutes for which Slurm holds back a requeued job, and a new worker on a busy host. */
export const PATIENCE = { timeoutMs: 6 * 60_000, everyMs: 2000 }

/** Runs a script on the head, or on `WORKER.lab`. It fails rather than ask about a host key. */
export function ssh(laptop: Laptop, script: string, host = 'lab'): Promise<string> {
  return laptop.run(`ssh -o BatchMode=yes ${host} bash -e <<'SCRIPT'\n{\n${script}\n} </dev/null\nSCRIPT`)
}

/** A script that waits until a command succeeds. */
export function waitFor(command: string, seconds = PATIENCE.timeoutMs / 1000): string {
  return `timeout ${seconds} sh -c 'until ${command}; do sleep 1; done'`
}

/** Repeats a check until it passes. @throws its last failure */
export async function eventually(check: () => Promise<unknown>): Promise<void> {
  let failure: unknown
  const attempt = () =>
    check().then(
      () => true,
      (error: unknown) => {
        failure = error
        return undefined
      },
    )
  await until('a check', attempt, PATIENCE).catch(() => Promise.reject(failure))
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
  expect(names.sort()).toEqual(['gateway', ...status.machines.map(({ name }: Instance) => name)].sort())
}

/** Checks all that must hold after an operation. Once `status` is green, nothing gets a second try. */
export async function checkLab(lab: Lab): Promise<void> {
  const { ada, emmy, site, accounts, packages } = lab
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
  expect((await site.inventory()).filter((line) => line.startsWith('volume '))).toHaveLength(2)
}

/** Gives a user a file, and remembers her uid. */
export async function rememberAccount({ ada, accounts }: Lab, name: string): Promise<void> {
  accounts.set(name, await ssh(ada, `sudo -u ${name} touch /home/${name}/notes; id -u ${name}`))
}
