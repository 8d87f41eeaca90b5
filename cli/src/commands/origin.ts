import { isBehind, originNotices } from '@muster/contexts/market/notices.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Origin } from '@muster/protocol/wire/contexts/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../auth/server.ts'
import { findCluster } from '../clusters/find-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { findContext, parseContextName } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'
import { diffCommand, readOrigin } from '../sharing/origin.ts'

/** A resource type that can be cloned. */
interface CloneableKind {
  readonly noun: 'context' | 'cluster'
  find(deps: CliDeps, api: ApiClient, name: string): Promise<{ readonly id: string; readonly owner?: string }>
  origin(api: ApiClient, id: string, options?: CallOptions): Promise<Origin | undefined>
  noteSeen(api: ApiClient, id: string, version: number, options: CallOptions): Promise<void>
}

/** `muster context origin` */
export function addContextOrigin(parent: Command, host: CommandHost): void {
  addOrigin(parent, host, {
    noun: 'context',
    find: (deps, api, name) => findContext(deps, api, parseContextName(name)),
    origin: (api, id, options) => api.contexts.origin(id, options),
    noteSeen: (api, id, version, options) => api.contexts.noteSeen(id, version, options),
  })
}

/** `muster cluster origin` */
export function addClusterOrigin(parent: Command, host: CommandHost): void {
  addOrigin(parent, host, {
    noun: 'cluster',
    find: findCluster,
    origin: (api, id, options) => api.clusters.origin(id, options),
    noteSeen: (api, id, version, options) => api.clusters.noteOrigin(id, { version }, options),
  })
}

function addOrigin(parent: Command, host: CommandHost, noun: CloneableKind): void {
  const command = parent
    .command('origin')
    .description('Show where a copy came from and whether the original has changed')
    .argument(`<${noun.noun}>`, 'Name of the copy')
    .option('--known', "Mark the original's latest version as seen")
  command.action((name: string, { known = false }: { readonly known?: boolean }) =>
    host.run(command, (deps) => showOrigin(deps, noun, name, known)),
  )
}

async function showOrigin(deps: CliDeps, noun: CloneableKind, name: string, isKnown: boolean): Promise<ExitCode> {
  const { terminal, signal } = deps
  const api = await openServer(deps)
  const copy = await noun.find(deps, api, name)
  const reads = { origin: (id: string, options?: CallOptions) => noun.origin(api, id, options) }
  const before = await readOrigin(deps, reads, copy)
  const latest = isKnown ? before?.latest : undefined
  if (latest !== undefined) await noun.noteSeen(api, copy.id, latest, { signal })
  const found = latest === undefined ? before : await readOrigin(deps, reads, copy)
  terminal.printJson({ origin: found ?? null })
  if (found === undefined) {
    terminal.print(`${printable(name)} is not a copy.`)
    return EXIT.done
  }
  const original = printable(found.name)
  const updates = isBehind(found) ? `; version ${found.latest} is available` : ''
  terminal.print(`Copied from ${original}@${found.version}${updates}.`)
  for (const notice of originNotices(found)) terminal.print(printable(notice))
  if (isBehind(found)) terminal.note(`See what changed: ${diffCommand(noun.noun, found)}`)
  return EXIT.done
}
