import { budgetUsed, firstDayOf, formatBudgetStatusWithUsage } from '@muster/clusters/costs/budget.ts'
import {
  costOverview,
  formatCoreHours,
  formatHours,
  formatMoney,
  type NamedCosts,
  STOPPED_MACHINES_NOTE,
} from '@muster/clusters/costs/format-costs.ts'
import { gatewayDays } from '@muster/clusters/overview/gateways.ts'
import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import { Day } from '@muster/protocol/wire/clusters/costs.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { Value } from 'typebox/value'
import { openCluster } from '../../clusters/cluster-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

const EXAMPLES = `
Examples:
  muster cluster cost analysis                      # Current month
  muster cluster cost analysis --since 2026-01-15

Dates are in UTC. A machine is counted from its launch request until it is deleted; workers without a job count as
idle. Where the cloud has no prices, costs are in core-hours. Gateways are included, except in the budget.`

interface CostFlags {
  readonly since?: string
}

/** `muster cluster cost` */
export function addClusterCost(parent: Command, host: CommandHost): void {
  const command = parent
    .command('cost')
    .description('Show machine hours and cost by service, cloud, day and person')
    .argument('<cluster>', 'Cluster name or ID')
    .option('--since <day>', 'Start date, such as 2026-01-31 (default: the first of this month)', dayFrom)
    .addHelpText('after', EXAMPLES)
  command.action((reference: string, flags: CostFlags) => host.run(command, (deps) => cost(deps, reference, flags)))
}

async function cost(deps: CliDeps, reference: string, flags: CostFlags): Promise<ExitCode> {
  const { terminal, clock } = deps
  const now = clock.now()
  const month = firstDayOf({ per: 'month' }, now)
  const since = flags.since ?? month
  const startsBeforeThisMonth = since < month
  const { costs, gateways, overview } = await openCluster(deps, reference)
  // Always fetch the whole current month, which a budget may need.
  const { budget, days } = await costs(startsBeforeThisMonth ? since : month)
  const selectedDays = [...days.filter(({ day }) => day >= since), ...gatewayDays(await gateways(), since, now)]
  const { total, ...parts } = costOverview(selectedDays)
  if (total.seconds === 0) {
    terminal.print(`No machine hours recorded since ${since}. Agents report every ten minutes.`)
  } else {
    const table = (head: string, rows: readonly NamedCosts[]) =>
      formatTable(terminal, [head, 'MACHINES', 'IDLE', 'COST'], rows.map(rowOf))
    const all = { name: 'total', ...total }
    const services = table('SERVICE', [...parts.services, all])
    terminal.print(
      [services, table('CLOUD', parts.clouds), table('DAY', parts.days), STOPPED_MACHINES_NOTE].join('\n\n'),
    )
  }
  const { people = [] } = (await overview()).jobs?.usage ?? {}
  const usage = people.map(({ user, coreSeconds }) => [user, formatCoreHours(coreSeconds)])
  if (usage.length > 0) terminal.print(`\n${formatTable(terminal, ['PERSON', 'JOBS THIS MONTH'], usage)}`)
  const use = budget && { ...budget, used: budgetUsed(budget, days, now) }
  if (use !== undefined) terminal.print(`\nBudget: ${formatBudgetStatusWithUsage(use, use.used, now)}.`)
  terminal.printJson({ since, total, ...parts, days: selectedDays, people, budget: use })
  return EXIT.done
}

function rowOf(costs: NamedCosts): readonly string[] {
  return [costs.name, formatHours(costs.seconds), formatHours(costs.idleSeconds), formatMoney(costs)]
}

/** Parses an option that takes a day, such as `2026-01-31`. */
export function dayFrom(text: string): string {
  if (!Value.Check(Day, text)) throw new InvalidArgumentError('Expected a date such as 2026-01-31.')
  if (!isRealTime(text)) throw new InvalidArgumentError('This is not a valid date.')
  return text
}
