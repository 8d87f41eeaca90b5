import { type UsageSeries, usageSeries } from '@muster/clusters/costs/usage-series.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { MAX_HISTORY_HOURS } from '@muster/protocol/wire/clusters/usage.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { openServer } from '../../auth/server.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

/** `muster cluster history` */
export function addClusterHistory(parent: Command, host: CommandHost): void {
  const command = parent
    .command('history')
    .description('Show running, desired and needed machine counts over time')
    .argument('<cluster>', 'Cluster name or ID')
    .option('--hours <number>', `Number of hours to show, at most ${MAX_HISTORY_HOURS}`, readHours, 24)
  command.action((desired: string, { hours }: { readonly hours: number }) =>
    host.run(command, (deps) => showHistory(deps, desired, hours)),
  )
}

function readHours(text: string): number {
  const hours = Number(text)
  if (Number.isInteger(hours) && hours >= 1 && hours <= MAX_HISTORY_HOURS) return hours
  throw new InvalidArgumentError(`Expected an integer from 1 to ${MAX_HISTORY_HOURS}.`)
}

async function showHistory(deps: CliDeps, desired: string, hours: number): Promise<ExitCode> {
  const { terminal, signal, clock } = deps
  const api = await openServer(deps)
  const { id } = await findCluster(deps, api, desired)
  const clouds = await api.clusters.history(id, { hours, signal })
  const rows = rowsOf(usageSeries(clouds, clock.now() - hours * HOUR_MS))
  const head = ['FROM', 'RUNNING', 'DESIRED', 'DRAINING', 'NEEDED', 'REASON']
  terminal.print(rows.length === 0 ? 'No data for this period.' : formatTable(terminal, head, rows))
  terminal.printJson({ clusterId: id, clouds })
  return EXIT.done
}

function rowsOf({ moments, decisions }: UsageSeries): readonly (readonly string[])[] {
  return moments.map(({ at, use }) => {
    const why = decisions.filter((decision) => decision.at === at).map((decision) => decision.why)
    const { running, desired, draining, demand } = use ?? {}
    const numbers = [running, desired, draining, demand].map((number) => String(number ?? ''))
    return [formatTime(isoTime(at)), ...numbers, use === undefined ? 'an agent was offline' : why.join('; ')]
  })
}
