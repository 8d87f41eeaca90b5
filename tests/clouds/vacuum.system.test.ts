import { expect, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

/** Long enough for a machine to be stopped within it, even on a busy host. */
const FIZZLE_SECONDS = 60
const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: pilots }
services:
  - { name: pilot, type: scalable, max: 2, vacuum: true, fizzleSeconds: ${FIZZLE_SECONDS} }
clouds:
  - { agent: here }
`
const LONG = { timeoutMs: 240_000 }

test('without a queue or coordinator, a cloud stops launching machines that find no work, and fills up when work arrives', async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster } = await createPersonAtTerminal(stack, coordinator.url)
  const cloud = stack.use(await createCloudHere(['list_every_seconds = 1']))
  await cloud.enroll(coordinator.url, (await muster('cloud', 'add', 'here')).trim())
  cloud.start()
  await until('the offer of the cloud', async () => {
    const { items } = await api.clouds.list()
    return await api.clouds.catalog(items[0]?.id ?? '').catch(() => undefined)
  })
  const joined = async () => {
    const { machines } = JSON.parse((await cloud.command('instances', '--json')).stdout) as {
      readonly machines: readonly { readonly machine: string; readonly phase: string }[]
    }
    return machines.filter(({ phase }) => phase === 'joined').length
  }

  await muster('up', cli.file('pilots.yaml', DEFINITION), '--yes', '--no-wait')
  await until('the first machine', async () => (await joined()) === 1 || undefined, LONG)
  await coordinator.kill()
  for (const pid of await cloud.processes()) process.kill(-pid, 'SIGKILL')
  await until('no machine', () => cloud.roots().length === 0 || undefined, LONG)
  await until('two machines, of which the first had work', async () => (await joined()) === 2 || undefined, LONG)

  await coordinator.start()
  const order = [
    /Scaling pilot 0 → 1: the first machines are checking for work/,
    /Scaling pilot 1 → 0: a machine exited after \d+ s without finding work; pausing launches for 60 s/,
    /Scaling pilot 0 → 1: .*; launching one machine to check for new work/,
    /Scaling pilot 1 → 2: work is available: 1 machine stayed busy for 60 s/,
  ]
  const events = await until(
    'the reasons in the log of the cluster',
    async () => {
      const log = await muster('cluster', 'events', 'pilots')
      return order.every((pattern) => pattern.test(log)) ? log : undefined
    },
    LONG,
  )
  const found = order.map((pattern) => events.search(pattern))
  expect(found, events).toEqual(found.toSorted((one, other) => one - other))
  expect(await muster('status', 'pilots')).toContain('pilot: 2 machines desired')
  expect(await muster('status', 'pilots')).toContain('here: work is available')
  await muster('down', 'pilots', '--yes')
}, 900_000)
