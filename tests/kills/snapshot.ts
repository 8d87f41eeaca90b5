import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { requestAgent } from '@muster/vm-agent/control/control-client.ts'
import type { ControlRequest, MemberLine, ResponseTo } from '@muster/vm-agent/control/messages.ts'
import type { KillCloud } from './kill-world.ts'

/** A busy one is asked again. */
const REQUEST_TIMEOUT_MS = 5_000

/** A numbered place of a service. */
type SlotRef = Pick<MemberLine, 'cloud' | 'service' | 'slot' | 'generation'>

/** A place in one generation, in words. */
export function formatSlot({ cloud, service, slot, generation }: SlotRef): string {
  return `${service}-${slot} of ${cloud}, generation ${generation}`
}

/**
 * Process groups of the machines of a cloud, by the name of the machine: each start of a machine makes one. They are found by
 * their command lines, not by what the cloud has written down: one that it has lost is found as well.
 */
export function machineProcesses({ machines }: Pick<KillCloud, 'machines'>): ReadonlyMap<string, ReadonlySet<number>> {
  const found = new Map<string, Set<number>>()
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const [, rest] = readProcess(pid, 'cmdline').split(`--root\0${machines}/`)
    // Behind the name, which may hold anything: state, parent, group.
    const group = Number(readProcess(pid, 'stat').split(') ').at(-1)?.split(' ')[2])
    if (rest === undefined || !(group > 0)) continue
    const name = rest.split('/', 1)[0] ?? ''
    found.set(name, (found.get(name) ?? new Set()).add(group))
  }
  return found
}

function readProcess(pid: string, file: 'cmdline' | 'stat'): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8')
  } catch {
    // It has just ended.
    return ''
  }
}

/** What the agent of a machine answers; undefined while it does not. */
export async function queryMachine<Q extends ControlRequest>(
  machines: string,
  name: string,
  request: Q,
): Promise<ResponseTo<Q['command']> | undefined> {
  const stateDirectory = join(machines, name, 'root/var/lib/muster')
  try {
    for await (const response of requestAgent({ stateDirectory }, request, AbortSignal.timeout(REQUEST_TIMEOUT_MS)))
      return response
  } catch {
    // It starts, or ends.
  }
  return undefined
}

/** All machines in the ledgers of the cloud agents, as they have told the coordinator. */
export function recordedMachines({ clouds }: Pick<Deployment, 'clouds'>) {
  return clouds.flatMap(({ name, machines }) => machines.map((machine) => ({ ...machine, cloud: name })))
}
