import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { requestAgent } from '@muster/vm-agent/control/control-client.ts'
import type { ControlRequest, MemberLine, ResponseTo } from '@muster/vm-agent/control/messages.ts'
import type { KillCloud } from './kill-world.ts'

/** Requests to a busy agent are retried after this timeout. */
const REQUEST_TIMEOUT_MS = 5_000

/** A slot of a service. */
type SlotRef = Pick<MemberLine, 'cloud' | 'service' | 'slot' | 'generation'>

/** Formats a slot and its generation. */
export function formatSlot({ cloud, service, slot, generation }: SlotRef): string {
  return `${service}-${slot} of ${cloud}, generation ${generation}`
}

/**
 * Returns the process groups of a cloud's machines by machine name. Each start of a machine creates one group. They are
 * found by command line, not from the cloud's records, so leaked machines are found too.
 */
export function machineProcesses({ machines }: Pick<KillCloud, 'machines'>): ReadonlyMap<string, ReadonlySet<number>> {
  const found = new Map<string, Set<number>>()
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const [, rest] = readProcess(pid, 'cmdline').split(`--root\0${machines}/`)
    // The fields after the name, which may contain anything, are state, parent and group.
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

/** Returns the response of a machine's agent, or undefined if it does not respond. */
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
    // The agent is starting or stopping.
  }
  return undefined
}

/** Returns all machines in the cloud agents' state, as reported to the coordinator. */
export function recordedMachines({ clouds }: Pick<Deployment, 'clouds'>) {
  return clouds.flatMap(({ name, machines }) => machines.map((machine) => ({ ...machine, cloud: name })))
}
