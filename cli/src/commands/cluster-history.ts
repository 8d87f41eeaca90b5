import { type UsageSeries, usageSeries } from '@muster/clusters/costs/usage-series.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import { MAX_HISTORY_HOURS } from '@muster/protocol/wire/usage.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { findCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

const HOUR_MS = 3_600_000

/** `muster cluster history` */
export function addClusterHistory(parent: Command, host: CommandHost): void {
  const command = parent
    .command('history')
    .description('show how many machines a cluster had, wanted and needed over time, and why that changed')
    .argument('<cluster>', 'name or id')
    .option('--hours <number>', `of how many hours, at most ${MAX_HISTORY_HOURS}`, readHours, 24)
  command.action((wanted: string, { hours }: { readonly hours: number }) =>
    host.run(command, (world) => showHistory(world, wanted, hours)),
  )
}

function readHours(text: string): number {
  const hours = Number(text)
  if (Number.isInteger(hours) && hours >= 1 && hours <= MAX_HISTORY_HOURS) return hours
  throw new InvalidArgumentError(`It must be a whole number from 1 to ${MAX_HISTORY_HOURS}.`)
}

async function showHistory(world: CliWorld, wanted: string, hours: number): Promise<ExitCode> {
  const { terminal, signal, clock } = world
  const api = await openServer(world)
  const { id } = await findCluster(world, api, wanted)
  const clouds = await api.clusters.history(id, hours, { signal })
  const rows = rowsOf(usageSeries(clouds, clock.now() - hours * HOUR_MS))
  const head = ['FROM', 'RUNNING', 'WANTED', 'DRAINING', 'NEEDED', 'WHY']
  terminal.print(rows.length === 0 ? 'Nothing was reported in this time.' : formatTable(terminal, head, rows))
  terminal.printJson({ clusterId: id, clouds })
  return EXIT.done
}

function rowsOf({ moments, decisions }: UsageSeries): readonly (readonly string[])[] {
  return moments.map(({ at, use }) => {
    const why = decisions.filter((decision) => decision.at === at).map((decision) => decision.why)
    const { running, wanted, draining, demand } = use ?? {}
    const numbers = [running, wanted, draining, demand].map((number) => String(number ?? ''))
    return [timeWords(isoTime(at)), ...numbers, use === undefined ? 'an agent was silent' : why.join('; ')]
  })
}
