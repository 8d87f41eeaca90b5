import { systemClock } from '@muster/runtime/time/clock.ts'
import type { RunningDemo } from '../demo.ts'
import { DemoError } from '../demo-error.ts'
import { pollUntil } from '../poll.ts'

/** Prints the result of each check, and counts the failures. */
export interface Checker {
  check(claim: string, passed: boolean): void
  /** Waits until a claim is true. @throws {DemoError} tour-failed - it timed out, and the next steps depend on it */
  waitFor(claim: string, isTrue: () => Promise<boolean>): Promise<void>
  /** Prints and runs a command, whose long output appears only if it fails. @throws {DemoError} tour-failed */
  perform(command: string, folder?: string): Promise<void>
  countFailures(): number
}

/** What each step of the tour gets. */
export type Tour = RunningDemo & Checker

/** Creates a checker that prints to `write`. */
export function createChecker({ cli, slurm, write, signal }: RunningDemo): Checker {
  let failures = 0
  const check = (claim: string, passed: boolean) => {
    if (!passed) failures++
    write(`${passed ? 'ok    ' : 'FAILED'} ${claim}`)
  }
  return {
    check,
    async waitFor(claim, isTrue) {
      const startedAt = systemClock.monotonic()
      const passed = await pollUntil(isTrue, signal)
      check(`${claim} (${Math.round((systemClock.monotonic() - startedAt) / 1000)} s)`, passed)
      if (passed) return
      if (slurm.site !== undefined) await cli.show('squeue; sinfo --Node --format="%.18N %.16o %.10T %E"')
      throw new DemoError('tour-failed', 'The tour cannot continue', { hint: 'To keep its logs, add --data DIR.' })
    },
    async perform(command, folder) {
      write(`$ ${command}`)
      const { code, lines } = await cli.run(command, folder)
      if (code !== 0) throw new DemoError('tour-failed', [...lines, 'The tour cannot continue'].join('\n'))
    },
    countFailures: () => failures,
  }
}
