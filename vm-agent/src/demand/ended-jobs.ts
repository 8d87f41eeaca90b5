import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'

/** Jobs that a machine has ended lately. */
interface EndedJobs {
  readonly ended: number
  /** Those that failed within seconds. */
  readonly failed: number
}

/** By name of the machine. */
export type EndedByMachine = ReadonlyMap<string, EndedJobs>

/** Slurm knows the jobs that have ended for five minutes. */
export const SLURM_ENDED = [
  ...['squeue', '--noheader', '--all', '--states=COMPLETED,FAILED,TIMEOUT,OUT_OF_MEMORY,NODE_FAIL'],
  '--format=%t|%M|%N',
] as const
const ENDED_SPAN_MS = 300_000
/** A job that fails sooner has hardly begun. */
const AT_ONCE_SECONDS = 30

/** The same of HTCondor. */
export function condorEnded(now: number): readonly string[] {
  const since = Math.floor((now - ENDED_SPAN_MS) / 1000)
  const columns = ['LastRemoteHost ?: "-"', 'ExitCode ?: -1', 'RemoteWallClockTime']
  return ['condor_history', '-completedsince', String(since), '-autoformat', ...columns]
}

/** Reads what `SLURM_ENDED` has printed. Jobs on several machines say nothing about one of them. */
export function decodeSlurmEnded(text: string): EndedByMachine {
  return countJobs(text, (line) => {
    const [state, time = '', machine = ''] = line.split('|')
    const isShort = /^0:\d\d$/.test(time) && Number(time.slice(2)) < AT_ONCE_SECONDS
    return { machine: /[[,]/.test(machine) ? '' : machine, hasFailed: state !== 'CD' && isShort }
  })
}

/** Reads what the command of `condorEnded` has printed. */
export function decodeCondorEnded(text: string): EndedByMachine {
  return countJobs(text, (line) => {
    const [host = '', code, seconds] = line.trim().split(' ')
    const [machine = ''] = host.slice(host.lastIndexOf('@') + 1).split('.')
    return { machine: machine === '-' ? '' : machine, hasFailed: code !== '0' && Number(seconds) < AT_ONCE_SECONDS }
  })
}

/** The report with what has become of jobs on its machines. */
export function withEndedJobs(report: QueueReport, jobs: EndedByMachine): QueueReport {
  return { ...report, machines: report.machines.map((machine) => ({ ...machine, ...jobs.get(machine.name ?? '') })) }
}

function countJobs(
  text: string,
  read: (line: string) => { readonly machine: string; readonly hasFailed: boolean },
): EndedByMachine {
  const jobs = new Map<string, EndedJobs>()
  for (const line of text.split('\n')) {
    const { machine, hasFailed } = read(line)
    if (machine === '') continue
    const { ended, failed } = jobs.get(machine) ?? { ended: 0, failed: 0 }
    jobs.set(machine, { ended: ended + 1, failed: failed + (hasFailed ? 1 : 0) })
  }
  return jobs
}
