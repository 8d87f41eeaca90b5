import { ConcurrentChangeError } from '@muster/clusters/deploy/concurrent-change.ts'
import { definitionChanges, formatRotationAdvice } from '@muster/clusters/deploy/definition-changes.ts'
import { type DeploymentDraft, draftDeployment, requireDeployable } from '@muster/clusters/deploy/deploy-cluster.ts'
import { isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import { copyDefinition } from '@muster/clusters/sharing/copy-definition.ts'
import { contextNotices, formatContextNotices } from '@muster/contexts/market/notices.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import { addDeleteData } from '../../clusters/confirm-data-loss.ts'
import { requireClusterWithOrigin } from '../../clusters/definition-file.ts'
import { deploy } from '../../clusters/deploy.ts'
import { addDeployerFlags, type DeployerFlags, findDeployer, warnAboutDeployerFlags } from '../../clusters/deployer.ts'
import { changeText, noteOtherSigner, planText, warnAboutDraft } from '../../clusters/format-deployment.ts'
import { requireKnownCloud } from '../../clusters/known-cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { readBytes } from '../../files/text-file.ts'
import { cloudNames, collect, ownedName, serviceNames } from '../../option-parsers.ts'

interface DeployFlags extends DeployerFlags {
  readonly cluster?: ReturnType<typeof ownedName>
  readonly on?: readonly string[]
  readonly updateImages?: readonly string[]
  readonly passphraseFile?: string
  readonly newSecrets?: boolean
  readonly secret: readonly string[]
  readonly acceptAgent: readonly string[]
  readonly acceptContext: readonly string[]
  readonly force?: boolean
  readonly deleteData?: boolean
  readonly wait: boolean
  readonly yes?: boolean
  /** Set by `muster up`, which has its own plan and its own last words. */
  readonly step?: { readonly isPlanAccepted: boolean }
}

const MAX_SECRET_FILE_BYTES = 8192

const EXAMPLES = `
Examples:
  muster cluster deploy analysis.yaml             # Show the plan, confirm, and wait until all machines are ready
  muster cluster deploy analysis.yaml --on cern   # Deploy to one cloud only
  muster cluster deploy analysis.yaml --yes       # Skip the prompt, for scripts

To update a cluster, deploy the changed file again. Healthy machines are kept and receive new context versions in
place. Ctrl-C stops watching but does not cancel the deployment.

The command succeeds only when the cluster is ready. It stops with the reason if a context fails, machines cannot launch
or join, or an agent rejects the deployment.`

/** `muster cluster deploy` */
export function addClusterDeploy(parent: Command, host: CommandHost): void {
  const command = parent
    .command('deploy')
    .description('Deploy a cluster to your clouds, or update a running one')
    .argument('<file>', 'Cluster definition in YAML or JSON ("-" for standard input)')
    .option(
      '--cluster <owner/name>',
      'A cluster that you co-administer, instead of your own with the name in the file',
      ownedName,
    )
    .option('--on <clouds>', 'Comma-separated list of clouds that overrides those in the file', cloudNames)
    .option(
      '--update-images <services>',
      'Replace the machines of these services if their clouds have newer images',
      serviceNames,
    )
    .option('--passphrase-file <file>', 'Read the passphrase for sealed contexts from the first line of a file')
    .option('--secret <name=file>', 'Set {{cluster.secret.NAME}} to the first line of a file (repeatable)', collect, [])
    .option('--new-secrets', 'Rotate the cluster secrets; the machines apply their contexts again')
    .option(
      '--accept-agent <cloud-or-key>',
      'Trust a cloud agent whose key is new to this client (repeatable)',
      collect,
      [],
    )
    .option(
      '--accept-context <name@version>',
      'Deploy this version although its text has changed (repeatable)',
      collect,
      [],
    )
    .option('--force', "Deploy even if the coordinator's copy of the cluster is not what you signed")
    .option('--no-wait', 'Do not wait for the machines to become ready')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', EXAMPLES)
  addDeployerFlags(command)
  addDeleteData(
    command,
    'Confirm that the disks of stateful machines are destroyed: those in the plan, and all at endsAt',
  )
  command.action((file: string, flags: DeployFlags) => host.run(command, (deps) => run(deps, file, flags)))
}

/** Deploys a file as a step of `muster up`. If the user has accepted its plan, it shows none and does not ask. */
export async function deployFile(
  deps: CliDeps,
  file: string,
  options: Pick<DeployFlags, 'user' | 'sshKey' | 'acceptAgent' | 'deleteData' | 'yes'> & {
    readonly isPlanAccepted: boolean
  },
): Promise<void> {
  const { user, sshKey, acceptAgent, deleteData, yes, isPlanAccepted } = options
  const optional = withoutUndefined({ user, deleteData, yes })
  await run(deps, file, {
    ...optional,
    sshKey,
    acceptAgent,
    secret: [],
    acceptContext: [],
    wait: true,
    step: { isPlanAccepted },
  })
}

async function run(deps: CliDeps, file: string, flags: DeployFlags): Promise<ExitCode> {
  const read = await requireClusterWithOrigin(deps, file)
  for (;;) {
    try {
      return await planAndDeploy(deps, read, flags)
    } catch (error) {
      // Nobody would look at the new plan of a script, so it must not undo the other change.
      if (!(error instanceof ConcurrentChangeError) || flags.yes === true) throw error
      deps.terminal.warn(`${printable(error.message)}. Planning again.`)
    }
  }
}

async function planAndDeploy(
  deps: CliDeps,
  { cluster, origin }: Awaited<ReturnType<typeof requireClusterWithOrigin>>,
  flags: DeployFlags,
): Promise<ExitCode> {
  const { name, ...definition } = cluster
  const secrets = await readSecrets(deps, flags.secret)
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  client.requireAdmitted()
  const deployer = await findDeployer(deps, api, definition, flags)
  const draft = await draftDeployment(
    client,
    { name, ...flags.cluster, definition, on: flags.on, updateImages: flags.updateImages, deployer },
    { signal: deps.signal, now: deps.clock.now(), force: flags.force },
  )
  await requireKnownCloud(api, draft, { signal: deps.signal })
  const changes = definitionChanges(draft)
  const { terminal } = deps
  const { deleteData, yes } = flags
  const deleteDataAtEnd = deleteData === true && definition.endsAt !== undefined
  const isAccepted = flags.step?.isPlanAccepted === true && draft.deployment?.state !== 'running'
  if (!isAccepted) terminal.note(planText(terminal, draft, deleteDataAtEnd))
  noteOtherSigner(terminal, draft, client.accountId)
  if (draft.deployment?.state === 'running') terminal.note(changeText(terminal, draft.steps, changes))
  const notices = await contextNotices(api, copyDefinition(draft), { signal: deps.signal })
  for (const notice of formatContextNotices(notices)) terminal.note(printable(notice))
  warnAboutDraft(terminal, draft)
  if (flags.step === undefined) warnAboutDeployerFlags(deps, draft, flags)
  requireDeployable(draft)
  const { passphraseFile, newSecrets, force, acceptAgent: acceptedAgents, wait: isWaiting } = flags
  if (newSecrets === true && draft.running !== undefined) terminal.note('All generated cluster secrets are replaced.')
  const howTo = newSecrets === true ? '' : ' To do so, deploy with --new-secrets.'
  for (const advice of formatRotationAdvice(draft)) terminal.note(advice + howTo)
  const isSame = isNoOp(draft.steps) && changes.length === 0 && !newSecrets && !force && flags.secret.length === 0
  const prompt = flags.yes === true || isSame || isAccepted ? undefined : formatPrompt(draft)
  return await deploy(deps, client, draft, {
    passphraseFile,
    newSecrets,
    secrets,
    acceptedContexts: flags.acceptContext,
    acceptedAgents,
    deleteData,
    deleteDataAtEnd,
    yes,
    origin,
    notices,
    prompt,
    isWaiting,
    isLoginSetUp: flags.step !== undefined,
  })
}

/** Reads `--secret` values from files, so that they never appear in an argument list. */
async function readSecrets({ terminal }: CliDeps, assignments: readonly string[]): Promise<Record<string, string>> {
  const secrets = new Map<string, string>()
  for (const assignment of assignments) {
    const [, name, file] = /^([a-z0-9-]{1,63})=(.+)$/.exec(assignment) ?? []
    if (name === undefined || file === undefined) throw new CliError('usage', '--secret expects NAME=FILE')
    const bytes = await readBytes(terminal, file, MAX_SECRET_FILE_BYTES).catch((cause: unknown) => {
      // The usual message would repeat the file name, which may be the secret itself.
      if (!(cause instanceof CliError)) throw cause
      throw new CliError('bad-file', `Cannot read the file for the secret "${name}"`, {
        hint: '--secret takes the name of a file, or "-" for standard input, and not the value.',
      })
    })
    secrets.set(name, new TextDecoder().decode(bytes).split(/\r?\n/)[0] ?? '')
  }
  return Object.fromEntries(secrets)
}

function formatPrompt({ name, deployment, steps }: DeploymentDraft): string {
  if (deployment?.state === 'running') return `Apply these changes to ${name}?`
  const machines = steps.reduce((sum, { count }) => sum + count, 0)
  return `Launch ${formatCount(machines, 'machine')} for ${name}?`
}
