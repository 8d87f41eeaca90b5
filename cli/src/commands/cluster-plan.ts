import { draftDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { definitionChanges } from '@muster/clusters/deploy/deployed-definition.ts'
import { checkContexts } from '@muster/clusters/deploy/parcel.ts'
import { changesNothing } from '@muster/clusters/planning/deployment-steps.ts'
import { contextNotices } from '@muster/contexts/market/context-notices.ts'
import { contextNoticeWords } from '@muster/contexts/market/notice-words.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { requireCluster } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { changeText, draftJson, planText } from '../deployment-tables.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'
import { cloudNames } from './cloud-names.ts'

interface PlanOptions {
  readonly on?: readonly string[]
}

const HELP = `
Exit codes: 0 nothing would change · 2 machines or the definition would change · 1 the clouds cannot provide all machines`

/** `muster cluster plan` */
export function addClusterPlan(parent: Command, host: CommandHost): void {
  const command = parent
    .command('plan')
    .description('show where the machines of a cluster would run and what they cost; changes nothing')
    .argument('<file>', 'YAML or JSON; "-" is standard input')
    .option('--on <clouds>', 'use these clouds instead of those of the file, separated by commas', cloudNames)
    .addHelpText('after', HELP)
  command.action((file: string, options: PlanOptions) => host.run(command, (world) => plan(world, file, options)))
}

async function plan(world: CliWorld, file: string, { on }: PlanOptions): Promise<ExitCode> {
  const { name, ...definition } = await requireCluster(world, file)
  const api = await openServer(world)
  const draft = await draftDeployment(api, { name, definition, on }, { signal: world.signal, now: world.clock.now() })
  await checkContexts(api, draft.definition, { signal: world.signal, running: draft.running })
  const changes = await definitionChanges(api, draft, { signal: world.signal })
  const { terminal } = world
  terminal.print(planText(terminal, draft.plan))
  if (draft.deployment?.state === 'running') terminal.print(changeText(terminal, draft.steps, changes))
  const notices = await contextNotices(api, draft.definition, { signal: world.signal })
  for (const words of contextNoticeWords(notices)) terminal.print(printable(words))
  for (const { service, count } of draft.plan.missing) terminal.print(`Missing: ${count} of ${service}.`)
  if (draft.plan.missing.length > 0) terminal.note('Choose other clouds with --on, or change the definition.')
  terminal.printJson({ ...draftJson(draft), changes, notices })
  if (draft.plan.missing.length > 0) return EXIT.failed
  return changesNothing(draft.steps) && changes.length === 0 ? EXIT.done : EXIT.differences
}
