import { entryLink } from '@muster/contexts/market/entry-link.ts'
import { isCluster } from '@muster/protocol/wire/contexts/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { openServer } from '../../auth/server.ts'
import { readParameterOptions } from '../../contexts/parameters.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { findEntry } from './find-entry.ts'

/** Prints a shareable link to an entry. @param set - parameter values, as `NAME=VALUE` */
export async function printLink(deps: CliDeps, name: string, set: readonly string[]): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal } = deps
  const { id, version, ...entry } = await findEntry(deps, api, parseContextName(name))
  // Cluster definitions have no parameters.
  const body = isCluster({ id }) ? '' : (await api.contexts.version(id, version, { signal })).body
  const values = await readParameterOptions(deps, body, { set })
  const link = entryLink((await api.meta({ signal })).url, entry.owner, entry.name, values)
  deps.terminal.print(link)
  deps.terminal.printJson({ link })
  return EXIT.done
}
