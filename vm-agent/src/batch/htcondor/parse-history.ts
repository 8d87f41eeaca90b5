import { countJobs, type EndedByMachine, type EndedRun, IMMEDIATE_FAILURE_SECONDS } from '../ended-jobs.ts'
import { asInteger, asText } from './parse-jobs-and-slots.ts'

/** How far back to list finished jobs. */
const ENDED_SPAN_MS = 300_000

/** Returns the command that lists recently finished HTCondor jobs. */
export function condorEnded(now: number): readonly string[] {
  const since = Math.floor((now - ENDED_SPAN_MS) / 1000)
  const columns = [
    asText('LastRemoteHost ?: "-"', 300),
    ...['ExitCode ?: -1', 'RemoteWallClockTime'].map(asInteger),
    asText('Owner ?: "-"', 64),
    asInteger('MusterRun is undefined ? 0 : min({EnteredCurrentStatus, time()})'),
  ]
  return ['condor_history', '-completedsince', String(since), '-autoformat', ...columns, 'ClusterId', 'ProcId']
}

/** Parses the output of the `condorEnded` command. */
export function decodeCondorEnded(text: string): EndedByMachine {
  return countJobs(text, (line) => {
    const [host = '', code, seconds, user = ''] = line.trim().split(' ')
    const machine = machineOf(host)
    return {
      machine: machine === '-' ? '' : machine,
      user,
      outcome: code !== '0' && Number(seconds) < IMMEDIATE_FAILURE_SECONDS ? 'failed' : 'ran',
    }
  })
}

/** Parses a line of `condorEnded` for `createRunTracker`. A worker with GPUs takes only jobs that request some. */
export function decodeCondorRun(line: string): EndedRun {
  const [host = '', , , , end] = line.trim().split(' ')
  return { machine: machineOf(host), endedAt: Number(end) * 1000, hasGpus: true }
}

/** The machine of a job slot such as `slot1_2@worker-north-3.lab.internal`. */
export function machineOf(slot: string): string {
  return slot.slice(slot.lastIndexOf('@') + 1).split('.')[0] ?? ''
}
