import { budgetUsed, budgetUseWords, firstDayOf } from '@muster/clusters/costs/budget.ts'
import { costOverview, hoursWords, moneyWords, type NamedCosts } from '@muster/clusters/costs/cost-words.ts'
import { findDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { deployedDefinition } from '@muster/clusters/deploy/deployed-definition.ts'
import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import { Day } from '@muster/protocol/wire/costs.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { Value } from 'typebox/value'
import { addVia, type Via } from '../agents/with-agent.ts'
import { withCluster } from '../agents/with-cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

const EXAMPLES = `
Examples:
  muster cluster cost analysis                       this month
  muster cluster cost analysis --since 2026-01-15

Days are in UTC. Hours count from the request for a machine until it is gone; those of workers without a job are idle. Money
is known where the cloud or the settings of its agent give prices.`

interface CostFlags {
  readonly since?: string
  readonly via?: Via
}

/** `muster cluster cost` */
export function addClusterCost(parent: Command, host: CommandHost): void {
  const command = addVia(parent.command('cost'))
    .description('show machine hours and money by service, cloud and day')
    .argument('<cluster>', 'name or id')
    .option('--since <day>', 'first day, such as 2026-01-31 (default: the first of this month)', dayFrom)
    .addHelpText('after', EXAMPLES)
  command.action((wanted: string, flags: CostFlags) => host.run(command, (world) => cost(world, wanted, flags)))
}

async function cost(world: CliWorld, wanted: string, { via, ...flags }: CostFlags): Promise<ExitCode> {
  const { terminal, clock } = world
  const now = clock.now()
  const since = flags.since ?? firstDayOf({ per: 'month' }, now)
  const { budget, days } = await readCosts(world, wanted, via, since)
  const told = days.filter(({ day }) => day >= since)
  const { total, ...parts } = costOverview(told)
  if (total.seconds === 0) {
    terminal.print(
      `No machine hours are known since ${since}. Agents report them every ten minutes; --via asks the agents now.`,
    )
  } else {
    const table = (head: string, rows: readonly NamedCosts[]) =>
      formatTable(terminal, [head, 'MACHINES', 'IDLE', 'COST'], rows.map(rowOf))
    const all = { name: 'total', ...total }
    const services = table('SERVICE', [...parts.services, all])
    terminal.print([services, table('CLOUD', parts.clouds), table('DAY', parts.days)].join('\n\n'))
  }
  const use = budget && { ...budget, used: budgetUsed(budget, days, now) }
  if (use !== undefined) terminal.print(`\nBudget: ${budgetUseWords(use, use.used, now)}.`)
  terminal.printJson({ since, total, ...parts, days: told, budget: use })
  return EXIT.done
}

/** The budget that holds now, and the costs since a day; at least those of this month, which a budget may count. */
function readCosts(world: CliWorld, wanted: string, via: Via | undefined, since: string) {
  const { clock, signal } = world
  const month = firstDayOf({ per: 'month' }, clock.now())
  const first = since < month ? since : month
  return withCluster(world, wanted, via, {
    agent: async ({ client, view }) => ({
      budget: view.deployment.state === 'running' ? view.definition.budget : undefined,
      days: await client.costs(first),
    }),
    coordinator: async (api, cluster) => {
      const deployment = await findDeployment(api, cluster.id, { signal })
      const definition = await deployedDefinition(api, cluster, deployment, { signal })
      return { budget: definition?.budget, days: await api.clusters.costs(cluster.id, first, { signal }) }
    },
  })
}

function rowOf(costs: NamedCosts): readonly string[] {
  return [costs.name, hoursWords(costs.seconds), hoursWords(costs.idleSeconds), moneyWords(costs)]
}

function dayFrom(text: string): string {
  if (!Value.Check(Day, text)) throw new InvalidArgumentError('Write a day as 2026-01-31.')
  if (!isRealTime(text)) throw new InvalidArgumentError('The calendar has no such day.')
  return text
}
