import { checkContexts } from '@muster/clusters/deploy/context-bundle.ts'
import { definitionChanges } from '@muster/clusters/deploy/definition-changes.ts'
import { deployedContexts, draftDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import { isDeployable } from '@muster/clusters/planning/plan-deployment.ts'
import { formatClusterReview } from '@muster/clusters/review/format-review.ts'
import { readClusterReview } from '@muster/clusters/review/read-review.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openReadingClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { dataLossLines } from '../../clusters/confirm-data-loss.ts'
import { requireCluster } from '../../clusters/definition-file.ts'
import { addDeployerFlags, type DeployerFlags, findDeployer, warnAboutDeployerFlags } from '../../clusters/deployer.ts'
import { draftJson, noteOtherSigner, planText, warnAboutDraft } from '../../clusters/format-deployment.ts'
import { requireKnownCloud } from '../../clusters/known-cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { cloudNames, ownedName, serviceNames } from '../../option-parsers.ts'

interface PlanOptions extends DeployerFlags {
  readonly cluster?: ReturnType<typeof ownedName>
  readonly on?: readonly string[]
  readonly updateImages?: readonly string[]
}

const HELP = `
Exit codes: 0 no changes · 2 machines or the definition would change · 1 it cannot be deployed`

/** `muster cluster plan` */
export function addClusterPlan(parent: Command, host: CommandHost): void {
  const command = parent
    .command('plan')
    .description('Preview where a cluster would run and what it would cost')
    .argument('<file>', 'Cluster definition in YAML or JSON ("-" for standard input)')
    .option(
      '--cluster <owner/name>',
      'A cluster that you co-administer, instead of your own with the name in the file',
      ownedName,
    )
    .option('--on <clouds>', 'Comma-separated list of clouds that overrides those in the file', cloudNames)
    .option(
      '--update-images <services>',
      'Give these services the newest images instead of the pinned ones',
      serviceNames,
    )
    .addHelpText('after', HELP)
  addDeployerFlags(command)
  command.action((file: string, options: PlanOptions) => host.run(command, (deps) => plan(deps, file, options)))
}

async function plan(
  deps: CliDeps,
  file: string,
  { on, cluster, updateImages, ...flags }: PlanOptions,
): Promise<ExitCode> {
  const { name, ...definition } = await requireCluster(deps, file)
  const api = await openServer(deps)
  const client = await openReadingClient(deps, api)
  const deployer = await findDeployer(deps, api, definition, flags)
  const draft = await draftDeployment(
    client,
    { name, ...cluster, definition, on, updateImages, deployer },
    { signal: deps.signal, now: deps.clock.now() },
  )
  await requireKnownCloud(api, draft, { signal: deps.signal })
  await checkContexts(api, draft.definition, {
    signal: deps.signal,
    running: draft.running,
    owner: draft.owner,
    pins: await client.pins(),
  })
  const changes = definitionChanges(draft)
  const { terminal } = deps
  terminal.print(planText(terminal, draft))
  noteOtherSigner(terminal, draft, client.accountId)
  const packed = await deployedContexts(client, draft)
  const review = await readClusterReview(api, draft.definition, { packed, owner: draft.owner, signal: deps.signal })
  const code = formatClusterReview(review)
  if (code !== undefined) terminal.print(code)
  for (const line of dataLossLines(draft.dataLoss)) terminal.print(line)
  if (draft.dataLoss.length > 0) terminal.print('Deploying this needs a confirmation of its own (--delete-data).')
  warnAboutDraft(terminal, draft)
  warnAboutDeployerFlags(deps, draft, flags)
  for (const { service, count } of draft.plan.missing)
    terminal.print(`Cannot launch ${count} of the ${service} machines.`)
  if (draft.plan.missing.length > 0) terminal.note('Choose other clouds with --on, or change the definition.')
  for (const { severity, message, hint } of draft.plan.problems)
    if (severity === 'error') terminal.print(`Cannot deploy: ${message}. ${hint}`)
  terminal.printJson({ ...draftJson(draft), changes, review })
  if (!isDeployable(draft.plan)) return EXIT.failed
  return isNoOp(draft.steps) && changes.length + draft.agentChanges.length === 0 ? EXIT.done : EXIT.differences
}
