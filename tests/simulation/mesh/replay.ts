import fc from 'fast-check'
import { schedules } from './faults.ts'
import { runSchedule } from './run-schedule.ts'

/**
 * `node tests/simulation/mesh/replay.ts SEED [PATH] [--runs N]`: runs the schedules that fast-check generates from a
 * seed, as the test does. Pass the path from a failure to run only that schedule, or `--runs` to run more. Prints the
 * shrunk schedule and its problems, and exits with 1 if there are any.
 */
function main(args: readonly string[]): number {
  const runsAt = args.indexOf('--runs')
  const numRuns = runsAt < 0 ? 40 : Number(args[runsAt + 1])
  const [seed, path] = runsAt < 0 ? args : args.slice(0, runsAt)
  if (seed === undefined || !Number.isInteger(Number(seed)) || !Number.isInteger(numRuns)) {
    print('usage: node tests/simulation/mesh/replay.ts SEED [PATH] [--runs N]')
    return 64
  }
  const property = fc.property(schedules, (schedule) => runSchedule(schedule).problems.length === 0)
  const found = fc.check(property, { seed: Number(seed), numRuns, ...(path === undefined ? {} : { path }) })
  const [worst] = found.counterexample ?? []
  if (worst === undefined) {
    print(`seed ${seed}: ${found.numRuns} schedules, nothing wrong`)
    return 0
  }
  const { problems, traceHash } = runSchedule(worst)
  print(`seed ${seed}, path ${found.counterexamplePath}, trace ${traceHash}`)
  print(JSON.stringify(worst, undefined, 1))
  for (const problem of problems) print(problem)
  return 1
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

process.exitCode = main(process.argv.slice(2))
