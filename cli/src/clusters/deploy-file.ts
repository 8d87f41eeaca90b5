import { ConcurrentChangeError } from '@muster/clusters/deploy/concurrent-change.ts'
import { definitionChanges, formatRotationAdvice } from '@muster/clusters/deploy/definition-changes.ts'
import { type DeploymentDraft, draftDeployment, requireDeployable } from '@muster/clusters/deploy/deploy-cluster.ts'
import { isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { rememberSecretFile } from '../files/secret-files.ts'
import { readBytes } from '../files/text-file.ts'
import type { ownedName } from '../option-parsers.ts'
import { requireClusterFile } from './definition-file.ts'
import { deploy } from './deploy.ts'
import { type DeployerFlags, findDeployer, warnAboutDeployerFlags } from './deployer.ts'
import { changeText, noteOtherSigner, planText, warnAboutDraft } from './format-deployment.ts'
import { requireKnownCloud } from './known-cloud.ts'

/** The options of `muster cluster deploy`. */
export interface DeployFlags extends DeployerFlags {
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
  /** Set by `muster up`, which has its own plan and its own summary. */
  readonly step?: { readonly isPlanAccepted: boolean }
}

const MAX_SECRET_FILE_BYTES = 8192

/** Plans a definition file, asks, deploys it and waits. @throws {CliError}; {DeployError}; {ApiError} */
export async function deployFile(deps: CliDeps, file: string, flags: DeployFlags): Promise<ExitCode> {
  const read = await requireClusterFile(deps, file)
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

/** Prints what a definition would change in its running cluster. @throws {DeployError} if it would be refused */
export async function previewChanges(deps: CliDeps, cluster: NewCluster, flags: DeployerFlags): Promise<void> {
  const { terminal } = deps
  const { draft } = await prepareDraft(deps, cluster, flags)
  terminal.note(`${changeText(terminal, draft)}\n`)
  warnAboutDraft(terminal, draft)
  requireDeployable(draft)
}

async function prepareDraft(
  deps: CliDeps,
  { name, ...definition }: NewCluster,
  flags: DeployerFlags & Partial<DeployFlags>,
) {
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
  return { api, client, draft }
}

async function planAndDeploy(
  deps: CliDeps,
  { cluster }: Awaited<ReturnType<typeof requireClusterFile>>,
  flags: DeployFlags,
): Promise<ExitCode> {
  const secrets = await readSecrets(deps, flags.secret)
  const { client, draft } = await prepareDraft(deps, cluster, flags)
  const changes = definitionChanges(draft)
  const { terminal } = deps
  const { deleteData, yes } = flags
  const deleteDataAtEnd = deleteData === true && cluster.endsAt !== undefined
  const { passphraseFile, newSecrets, force, acceptAgent: acceptedAgents, wait: isWaiting, step } = flags
  const isRunning = draft.deployment?.state === 'running'
  const isSame = isNoOp(draft.steps) && changes.length === 0 && !newSecrets && !force && flags.secret.length === 0
  // The plan of `up` lists what is added, but not what changes on machines that are running.
  const isAccepted = step !== undefined && (isSame || (step.isPlanAccepted && (!isRunning || addsOnlyClouds(draft))))
  if (!isAccepted) terminal.note(planText(terminal, draft, deleteDataAtEnd))
  noteOtherSigner(terminal, draft, client.accountId)
  warnAboutDraft(terminal, draft)
  if (step === undefined) warnAboutDeployerFlags(deps, draft, flags)
  requireDeployable(draft)
  if (newSecrets === true && draft.running !== undefined) terminal.note('All generated cluster secrets are replaced.')
  const howTo = newSecrets === true ? '' : ' To do so, deploy with --new-secrets.'
  for (const advice of formatRotationAdvice(draft)) terminal.note(advice + howTo)
  const prompt = flags.yes === true || isSame ? undefined : formatPrompt(draft)
  return await deploy(deps, client, draft, {
    passphraseFile,
    newSecrets,
    secrets,
    acceptedContexts: flags.acceptContext,
    acceptedAgents,
    deleteData,
    deleteDataAtEnd,
    yes,
    prompt,
    isWaiting,
    step: step && { isPlanAccepted: isAccepted },
  })
}

function addsOnlyClouds(draft: DeploymentDraft): boolean {
  return (
    draft.steps.every(({ kind }) => kind === 'add' || kind === 'keep') &&
    definitionChanges(draft).every(({ change, subject }) => change === 'added' && subject.startsWith('cloud '))
  )
}

/** Reads `--secret` values from files, so that they never appear in an argument list. */
async function readSecrets(deps: CliDeps, assignments: readonly string[]): Promise<Record<string, string>> {
  const secrets = new Map<string, string>()
  for (const assignment of assignments) {
    const [, name, file] = /^([a-z0-9-]{1,63})=(.+)$/.exec(assignment) ?? []
    if (name === undefined || file === undefined) throw new CliError('usage', '--secret expects NAME=FILE')
    const bytes = await readBytes(deps.terminal, file, MAX_SECRET_FILE_BYTES).catch((cause: unknown) => {
      // The usual message would repeat the file name, which may be the secret itself.
      if (!(cause instanceof CliError)) throw cause
      throw new CliError('bad-file', `Cannot read the file for the secret "${name}"`, {
        hint: '--secret takes the name of a file, or "-" for standard input, and not the value.',
      })
    })
    await rememberSecretFile(deps, file)
    secrets.set(name, new TextDecoder().decode(bytes).split(/\r?\n/)[0] ?? '')
  }
  return Object.fromEntries(secrets)
}

function formatPrompt({ name, deployment, steps }: DeploymentDraft): string {
  if (deployment?.state === 'running') return `Apply these changes to ${name}?`
  const machines = steps.reduce((sum, { count }) => sum + count, 0)
  return `Launch ${formatCount(machines, 'machine')} for ${name}?`
}
