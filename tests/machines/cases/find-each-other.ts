import assert from 'node:assert/strict'
import { agentMemory } from '../agent-memory.ts'
import { logIn } from '../log-in.ts'
import type { Machine } from '../machine.ts'
import { ROOT, ROOT_CLOUD_CONFIG } from '../root-login.ts'
import type { Site } from '../site.ts'
import type { MachineCase } from './case.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: case-g }
services:
  - { name: worker, type: scalable, max: 4 }
clouds:
  - { agent: here }
`

/**
 * Members listen on a different port after each start, so machines that start while the coordinator is down can only
 * find each other by multicast.
 */
export const findEachOther: MachineCase = {
  key: 'g',
  title: 'two machines of a cluster on one network segment find each other by multicast, without the coordinator',
  async run(site, report) {
    const file = ['cluster', 'save', '-']
    await site.musterDone(file, DEFINITION)
    const machines = [await authorized(site, 'g-one'), await authorized(site, 'g-two')] as const
    await Promise.all(machines.map((machine) => machine.start()))
    for (const machine of machines)
      await machine.console().expect(/This machine is a member of a cluster[\s\S]*Cluster.*case-g|Cluster: /)
    await allSeeEachOther(machines)
    report('both have joined')
    await reportMemory(machines[0], report)
    await site.coordinator.stop()
    try {
      for (const machine of machines) await machine.shutDown()
      await Promise.all(machines.map((machine) => machine.start()))
      await allSeeEachOther(machines)
    } finally {
      await site.coordinator.start()
    }
  },
}

/** Creates a machine that joins the cluster with the section that `muster cluster join` prints. */
async function authorized(site: Site, name: string): Promise<Machine> {
  const flags = ['--service', 'worker', '--cloud', 'here']
  const section = await site.musterDone(['cluster', 'join', 'case-g', ...flags])
  assert.match(section, /^\[muster\]/)
  const seed = { instanceId: `instance-${name}`, userData: ROOT_CLOUD_CONFIG }
  return site.machine({ name, variant: 'baked', seed, files: { '/etc/muster/join.conf': section } })
}

/** Reports a member's memory use on a dedicated machine, for the docs. */
async function reportMemory(machine: Machine, report: (line: string) => void): Promise<void> {
  const shell = await logIn(machine.console(), ROOT.name, ROOT.password)
  for (const line of await agentMemory(shell)) report(line)
  await shell.logOut()
}

/** Waits until each agent reports a connection to the other over the segment. */
async function allSeeEachOther([one, two]: readonly [Machine, Machine]): Promise<void> {
  for (const [machine, other] of [
    [one, two],
    [two, one],
  ] as const) {
    const shell = await logIn(machine.console(), ROOT.name, ROOT.password)
    await shell.run('cloud-init status --wait')
    await shell.run(`until muster-agent members --json | grep -F '/ip4/${other.address}/tcp/'; do sleep 1; done`)
    await shell.logOut()
  }
}
