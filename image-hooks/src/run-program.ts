import { execFile } from 'node:child_process'

/** Runs a system program and rejects if it fails. */
export type RunProgram = (program: string, args: readonly string[]) => Promise<void>

const TIMEOUT_MS = 360_000

/** Runs host programs with root's standard PATH. */
export const runProgram: RunProgram = (program, args) =>
  new Promise((resolve, reject) => {
    const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' }
    execFile(program, [...args], { env, timeout: TIMEOUT_MS }, (error, _stdout, stderr) =>
      error === null ? resolve() : reject(new Error(stderr.trim() || error.message)),
    )
  })
