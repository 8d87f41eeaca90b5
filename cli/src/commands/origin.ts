import { isBehind, originNotices } from '@muster/contexts/market/origin-words.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Origin } from '@muster/protocol/wire/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { newsCommand, readOrigin } from '../origin.ts'
import { openServer } from '../server.ts'
import { findContext, parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

/** One kind of things that can be copied. */
interface CopiedNoun {
  readonly noun: 'context' | 'cluster'
  find(world: CliWorld, api: ApiClient, name: string): Promise<{ readonly id: string; readonly owner?: string }>
  origin(api: ApiClient, id: string, options?: CallOptions): Promise<Origin | undefined>
  noteSeen(api: ApiClient, id: string, version: number, options: CallOptions): Promise<void>
}

/** `muster context origin` */
export function addContextOrigin(parent: Command, host: CommandHost): void {
  addOrigin(parent, host, {
    noun: 'context',
    find: (world, api, name) => findContext(world, api, parseContextName(name)),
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

function addOrigin(parent: Command, host: CommandHost, noun: CopiedNoun): void {
  const command = parent
    .command('origin')
    .description('show from where a copy comes, and whether there is something new')
    .argument(`<${noun.noun}>`, 'name of the copy')
    .option('--known', 'note that you know what is new there')
  command.action((name: string, { known = false }: { readonly known?: boolean }) =>
    host.run(command, (world) => showOrigin(world, noun, name, known)),
  )
}

async function showOrigin(world: CliWorld, noun: CopiedNoun, name: string, isKnown: boolean): Promise<ExitCode> {
  const { terminal, signal } = world
  const api = await openServer(world)
  const copy = await noun.find(world, api, name)
  const reads = { origin: (id: string, options?: CallOptions) => noun.origin(api, id, options) }
  const before = await readOrigin(world, reads, copy)
  const latest = isKnown ? before?.latest : undefined
  if (latest !== undefined) await noun.noteSeen(api, copy.id, latest, { signal })
  const found = latest === undefined ? before : await readOrigin(world, reads, copy)
  terminal.printJson({ origin: found ?? null })
  if (found === undefined) {
    terminal.print(`${printable(name)} is no copy.`)
    return EXIT.done
  }
  const original = printable(found.name)
  const news = isBehind(found) ? `; version ${found.latest} is new there` : ''
  terminal.print(`Copied from ${original}@${found.version}${news}.`)
  for (const notice of originNotices(found)) terminal.print(printable(notice))
  if (isBehind(found)) terminal.note(`See it: ${newsCommand(noun.noun, found)}`)
  return EXIT.done
}
