import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { startTwoClouds } from './two-clouds.ts'

const definitionOf = (more = '') => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: head, type: fixed }]
clouds: [{ agent: north }]
${more}
`
const LONG = { timeoutMs: 180_000, everyMs: 500 }
/** Long enough for a deployment to arrive. */
const LIFE_MS = 20_000

test("a head's files outlast a power-off, a stop, a restart and the end time, until its owner confirms their loss", async () => {
  await using stack = new AsyncDisposableStack()
  const { api, cli, muster, attempt, north } = await startTwoClouds(stack)
  const file = (more?: string) => cli.file('farm.yaml', definitionOf(more))
  await muster('up', file(), '--yes')
  const id = (await api.clusters.list({ name: 'farm' })).items[0]?.id ?? ''
  const thesis = join(north.roots()[0] ?? '', 'thesis.tex')
  writeFileSync(thesis, 'four years of work')
  const reported = (what: string, matches: (machine: MachineReport) => boolean) =>
    until(
      what,
      async () => (await api.clusters.deployment(id)).clouds.flatMap(({ machines }) => machines).find(matches),
      LONG,
    )
  const stopped = async (reason: string) => {
    await reported(reason, ({ condition }) => condition?.type === 'stopped' && condition.stopReason === reason)
    expect(await north.processes()).toEqual([])
  }
  let [pid = 0] = await north.processes()
  const runsAgain = async () => {
    pid = await until('a new process', async () => (await north.processes()).find((other) => other !== pid), LONG)
    await reported(
      'the head to rejoin',
      ({ condition, conditions }) => condition === undefined && conditions === undefined,
    )
    expect(existsSync(thesis)).toBe(true)
  }

  process.kill(-pid, 'SIGKILL')
  await runsAgain()
  await muster('machine', 'stop', 'farm/head-0')
  await stopped('owner')
  await muster('machine', 'start', 'farm/head-0')
  await runsAgain()

  await muster('up', file(`endsAt: ${new Date(Date.now() + LIFE_MS).toISOString()}`), '--yes', '--no-wait')
  await stopped('expired')
  await muster('up', file(), '--yes')
  await runsAgain()
  await muster('machine', 'restart', 'farm/head-0')
  await runsAgain()

  for (const command of [
    ['up', cli.file('moved.yaml', definitionOf().replace('north', 'south')), '--yes'],
    ['machine', 'replace', 'farm/head-0'],
    ['down', 'farm', '--yes'],
  ]) {
    const { code, stderr } = await attempt(...command)
    expect([code, stderr], command.join(' ')).toEqual([
      64,
      expect.stringMatching(/its disk is destroyed.*--delete-data/s),
    ])
  }
  expect(existsSync(thesis)).toBe(true)

  await muster('machine', 'replace', 'farm/head-0', '--delete-data')
  await reported('the next head', ({ generation, hasData }) => generation > 1 && hasData === true)
  expect(existsSync(thesis)).toBe(false)
  await muster('up', file(`endsAt: ${new Date(Date.now() + LIFE_MS).toISOString()}`), '--yes', '--no-wait')
  await stopped('expired')
  await muster('down', 'farm', '--yes', '--delete-data')
  expect(north.roots()).toEqual([])
}, 900_000)
