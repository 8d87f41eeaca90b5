import { readFile } from 'node:fs/promises'
import { systemCode } from '../files/system-error.ts'

/** Identifies a process even if its PID is later reused. */
export interface ProcessIdentity {
  readonly pid: number
  /** When it started, in ticks since boot. */
  readonly startTicks: string
}

/** Returns the identity of a running process, or undefined if it does not exist or is a zombie. */
export async function identifyProcess(pid: number): Promise<ProcessIdentity | undefined> {
  try {
    const text = await readFile(`/proc/${pid}/stat`, 'utf8')
    // The name in field 2 may hold spaces and parentheses; the state is field 3, the start field 22.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    const startTicks = fields[19]
    return startTicks === undefined || fields[0] === 'Z' ? undefined : { pid, startTicks }
  } catch (error) {
    if (systemCode(error) === undefined) throw error
    return undefined
  }
}

/** Whether this exact process is still running. */
export async function isRunning({ pid, startTicks }: ProcessIdentity): Promise<boolean> {
  return (await identifyProcess(pid))?.startTicks === startTicks
}
