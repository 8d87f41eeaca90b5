import { machineName } from '@muster/clusters/definition/slots.ts'
import { shellWord } from '@muster/contexts/bootstrap/shell-quote.ts'
import { readableContexts } from '@muster/contexts/context/readable-contexts.ts'
import { noticeWord } from '@muster/contexts/market/notice-words.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ClusterMachines } from '@muster/protocol/wire/cluster-machines.ts'
import type { Context } from '@muster/protocol/wire/contexts.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { newerVersion } from '@muster/protocol/wire/newer-version.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { waitsForValues } from '@muster/protocol/wire/unfilled-apply.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { describeContext, listMachines } from '../machine.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster machine list` */
export function addMachineList(parent: Command, host: CommandHost): void {
  const command = parent
    .command('list')
    .description('list your machines, those that others share with you, and those of your clusters')
  command.action(() => host.run(command, list))
}

async function list(world: CliWorld): Promise<ExitCode> {
  const api = await openServer(world)
  const machines = await listMachines(world, api)
  const shared = await listMachines(world, api, { isShared: true })
  const used = machines.flatMap(({ status }) => status.context?.id ?? [])
  const contexts = await readableContexts(api, used, { signal: world.signal })
  const rows = [...machines, ...shared].map((machine) => [
    referenceOf(machine),
    stateWords(machine),
    contextWords(machine, contexts),
    machine.status.addresses[0] ?? '',
    timeAgo(world, machine.lastSeenAt),
  ])
  const head = ['NAME', 'STATE', 'CONTEXT', 'ADDRESS', 'LAST SEEN']
  const clusters = await listClusterMachines(world, api)
  const tables = [
    ...(rows.length === 0 ? [] : [formatTable(world.terminal, head, rows)]),
    ...(clusters.length === 0 ? [] : [formatTable(world.terminal, CLUSTER_HEAD, clusters.flatMap(clusterRows))]),
  ]
  world.terminal.print(tables.length === 0 ? 'No machines.' : tables.join('\n\n'))
  for (const { name, waiting = [] } of machines.filter((machine) => machine.waiting !== undefined)) {
    const who = waiting.map(printable).join(', ')
    world.terminal.note(
      `${printable(name)} does not obey ${who} yet. See more: muster machine share ${printable(name)}`,
    )
  }
  for (const machine of shared.filter(({ right }) => right === 'own')) {
    const name = referenceOf(machine)
    world.terminal.note(
      `${printable(name)} is offered to you. Take it over with: muster machine take ${shellWord(name)}`,
    )
  }
  world.terminal.printJson({ machines, shared, clusters })
  return EXIT.done
}

/** With the version that is newer than the machine's, and whether it is outdated. */
function contextWords(machine: Machine, contexts: readonly Context[]): string {
  const newer = newerVersion(machine, contexts)
  const marks = [newer === undefined ? undefined : `new: ${newer}`, noticeWord(machine.notice)].filter(Boolean)
  return marks.length === 0 ? describeContext(machine) : `${describeContext(machine)} (${marks.join(', ')})`
}

function stateWords({ isOnline, status }: Machine): string {
  if (!isOnline) return 'silent'
  return status.state !== 'applying' && waitsForValues(status.lastApply) ? 'to fill in' : status.state
}

const CLUSTER_HEAD = ['CLUSTER', 'MACHINE', 'STATE', 'CLOUD', 'ADDRESS']

function clusterRows({ name, machines }: ClusterMachines): string[][] {
  return machines.map((machine) => [name, machineName(machine), machine.state, machine.cloud, machine.address ?? ''])
}

/** Clusters that have machines; none for a token that may not see clusters. */
async function listClusterMachines(world: CliWorld, api: ApiClient): Promise<readonly ClusterMachines[]> {
  try {
    const clusters = await allItems((page) => api.clusters.machines(page), { signal: world.signal })
    return clusters.filter(({ machines }) => machines.length > 0)
  } catch (error) {
    if (error instanceof ApiError && error.code === 'scope-missing') return []
    throw error
  }
}
