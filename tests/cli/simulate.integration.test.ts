import { afterEach, beforeEach, expect, test } from 'vitest'
import { type CommandLine, createCommandLine } from './harness/command-line.ts'

const CLUSTER = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: worker, type: scalable, max: MAX, flavor: { cpus: 2 } }
clouds:
  - { agent: north }
`
const JOBS = 'submitted,seconds,slots\n0,3600,1\n0,3600,2\n7200,600,1\n'

let cli: CommandLine
beforeEach(() => {
  cli = createCommandLine()
})
afterEach(() => cli[Symbol.dispose]())

function simulate(max: string, jobs: string, ...more: readonly string[]) {
  const file = cli.file('farm.yaml', CLUSTER.replace('MAX', max))
  return cli.run(['cluster', 'simulate', file, '--jobs', cli.file('jobs.csv', jobs), ...more])
}

test('a job history shows how many workers are useful', async () => {
  const ended = await simulate('10', JOBS)
  expect(ended).toMatchObject({ code: 0, stderr: '' })
  expect(ended.stdout).toMatch(/^jobs +3\n/)
  expect(ended.stdout).toMatch(/^machines +2 at peak, 3 launched$/m)
  expect(ended.stdout).toMatch(/^machines +█+ +▄* +2$/m)
})

test('skipped lines are counted by reason', async () => {
  const { stdout, stderr } = await simulate('10', '0,60,1\n0,0,1\n5,0,1\n9000000,60,1\n', '--json')
  expect(stderr).toContain('jobs.csv: skipped 2 lines: no run time')
  expect(stderr).toContain('jobs.csv: skipped 1 line: submitted more than 31 days after the first job')
  expect(JSON.parse(stdout)).toMatchObject({ jobs: 1, leftOut: [{ lines: 2 }, { lines: 1 }] })
})

test('the bars of a short trace have no gaps', async () => {
  const { stdout } = await simulate('10, idleSeconds: 30', '0,60,1\n', '--boot', '30')
  expect(stdout).toMatch(/^machines +█{30,} +1$/m)
})

test('a machine-hour budget follows the days of the trace, and ignored settings are reported', async () => {
  const jobs = cli.file('jobs.csv', '2026-01-05T21:00:00,3600\n2026-01-05T23:00:00,60\n')
  const run = (keys: string, ...more: readonly string[]) =>
    cli.run(['cluster', 'simulate', cli.file('farm.yaml', CLUSTER.replace('MAX', '2') + keys), '--jobs', jobs, ...more])
  const hours = await run('budget: { machineHours: 1, per: day }')
  expect(hours.stdout).toMatch(
    /^Budget: 1 machine hours a day, .* exhausted for 2 h, during which no workers were launched\.$/m,
  )
  expect(hours.stdout).not.toContain('Not simulated')
  const others = 'budget: { amount: 5, currency: USD, per: day }\nendsAt: 2027-01-01T00:00:00Z'
  expect((await run(others)).stdout).toMatch(/\n\nNot simulated: budget \(prices .*\nNot simulated: endsAt /)
  expect(JSON.parse((await run(others, '--json')).stdout).notApplied).toMatchObject([
    { key: 'budget' },
    { key: 'endsAt' },
  ])
})

test('longer boot times cause longer waits', async () => {
  const waitOf = async (boot: string) => {
    const { stdout } = await simulate('10', JOBS, '--boot', boot, '--json')
    return (JSON.parse(stdout) as { readonly meanWaitMs: number }).meanWaitMs
  }
  expect(await waitOf('600')).toBeGreaterThan(1.5 * (await waitOf('60')))
})

test('clouds that are opened for jobs are reported with the cost of their services', async () => {
  const definition = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: squid, type: fixed, placement: perCloud }
  - { name: head, type: fixed, demand: { source: slurm } }
  - { name: worker, type: scalable, dependsOn: [squid] }
clouds:
  - { agent: north, weight: 2, max: 3 }
  - { agent: south }
`
  const jobs = cli.file('jobs.csv', '0,3600,1\n'.repeat(4))
  const { stdout } = await cli.run(['cluster', 'simulate', cli.file('farm.yaml', definition), '--jobs', jobs])
  expect(stdout).toContain('\nAfter 2 min: opened south: no capacity for 3 machines in north for 2 min\n')
  expect(stdout).toMatch(/^Services in overflow clouds: 1\.\d machine hours\.$/m)
})

test('workers without a queue are not simulated as if they had one', async () => {
  const ended = await simulate('10, vacuum: true', JOBS)
  expect(ended.code).not.toBe(0)
  expect(ended.stderr).toContain('has vacuum workers, which cannot be simulated')
})

test('jobs that no machine can run are an error, and the others are simulated', async () => {
  const ended = await simulate('10', `${JOBS.replace('slots', 'slots,memory')}0,60,3,2G\nnow,60,1\n`)
  expect(ended.code).toBe(1)
  expect(ended.stdout).toContain('\n1 job cannot run: no worker has enough slots and memory.')
  expect(ended.stderr).toContain('jobs.csv:6: "now" is not a valid time')
  expect(ended.stderr).toContain('worker has no flavor.memoryMiB')
})

test.each([
  ['a file without jobs', '10', 'nothing here\n', 'contains no valid jobs'],
  ['a boot time of no seconds', '10', JOBS, 'Expected a number of seconds', '--boot', '0'],
])('%s is refused', async (_, max, jobs, message, ...more) => {
  const ended = await simulate(max, jobs, ...more)
  expect(ended.code).toBeGreaterThan(1)
  expect(ended.stderr).toContain(message)
})
