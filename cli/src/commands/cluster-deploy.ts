import { type DeploymentDraft, draftDeployment, requireDeployable } from '@muster/clusters/deploy/deploy-cluster.ts'
import { definitionChanges } from '@muster/clusters/deploy/deployed-definition.ts'
import { changesNothing } from '@muster/clusters/planning/deployment-steps.ts'
import { contextNotices } from '@muster/contexts/market/context-notices.ts'
import { contextNoticeWords } from '@muster/contexts/market/notice-words.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { requireCopy } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { deploy } from '../deploy.ts'
import { changeText, planText } from '../deployment-tables.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'
import { cloudNames } from './cloud-names.ts'

interface DeployFlags {
  readonly on?: readonly string[]
  readonly passphraseFile?: string
  readonly newSecrets?: boolean
  readonly wait: boolean
  readonly yes?: boolean
}

const EXAMPLES = `
Examples:
  muster cluster deploy analysis.yaml              shows the plan, asks, and stays until all machines are ready
  muster cluster deploy analysis.yaml --on cern    only there
  muster cluster deploy analysis.yaml --yes        for scripts; the same with a changed file changes the cluster

Machines that work stay, and get a new version of their context in place. Ctrl-C stops watching, not the deployment.`

/** `muster cluster deploy` */
export function addClusterDeploy(parent: Command, host: CommandHost): void {
  const command = parent
    .command('deploy')
    .description('start a cluster on your clouds, or change one that runs')
    .argument('<file>', 'YAML or JSON; "-" is standard input')
    .option('--on <clouds>', 'use these clouds instead of those of the file, separated by commas', cloudNames)
    .option('--passphrase-file <file>', 'passphrase of sealed contexts, in the first line of a file')
    .option('--new-secrets', 'draw new secrets for the cluster, when nobody can open those that it has')
    .option('--no-wait', 'do not stay until the machines are ready')
    .option('-y, --yes', 'do not ask')
    .addHelpText('after', EXAMPLES)
  command.action((file: string, flags: DeployFlags) => host.run(command, (world) => run(world, file, flags)))
}

async function run(world: CliWorld, file: string, flags: DeployFlags): Promise<ExitCode> {
  const { cluster, origin } = await requireCopy(world, file)
  const { name, ...definition } = cluster
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const draft = await draftDeployment(
    api,
    { name, definition, on: flags.on },
    { signal: world.signal, now: world.clock.now() },
  )
  const changes = await definitionChanges(api, draft, { signal: world.signal })
  const { terminal } = world
  terminal.note(planText(terminal, draft.plan))
  if (draft.deployment?.state === 'running') terminal.note(changeText(terminal, draft.steps, changes))
  const notices = await contextNotices(api, draft.definition, { signal: world.signal })
  for (const words of contextNoticeWords(notices)) terminal.note(printable(words))
  requireDeployable(draft)
  const { passphraseFile, newSecrets, wait: isWaiting } = flags
  const isSame = changesNothing(draft.steps) && changes.length === 0
  const question = flags.yes === true || isSame ? undefined : questionOf(draft)
  return await deploy(world, client, draft, { passphraseFile, newSecrets, origin, notices, question, isWaiting })
}

function questionOf({ name, deployment, steps }: DeploymentDraft): string {
  if (deployment?.state === 'running') return `Change ${name} like this?`
  const machines = steps.reduce((sum, { count }) => sum + count, 0)
  return `Start ${countWords(machines, 'machine')} for ${name}?`
}
