import { noteFileOrigin } from '@muster/clusters/definition/note-origin.ts'
import { type DeploymentDraft, startDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { openParcel, type ParcelContents, packParcel } from '@muster/clusters/deploy/parcel.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { ContextNotice } from '@muster/protocol/wire/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { rememberAgents } from './agents/agent-addresses.ts'
import { CliError, isAbort } from './cli-error.ts'
import { draftJson, progressTable } from './deployment-tables.ts'
import { isKnownClient, LET_IT_IN } from './owner-client.ts'
import { plainText } from './stored-context.ts'
import { coordinatorSource, readLog, watchDeployment } from './watch-deployment.ts'
import type { CliWorld } from './world.ts'

/** How a deployment is made. */
export interface DeployOptions {
  readonly passphraseFile?: string | undefined
  /** Draws new secrets for the cluster instead of opening those that it has. */
  readonly newSecrets?: boolean | undefined
  /** Contexts and secrets stay as they were sealed last. */
  readonly keepsParcel?: boolean
  /** From which definition the file was copied: `OWNER/NAME@VERSION`. */
  readonly origin?: string | undefined
  /** What there is to say about its contexts, for `--json`. */
  readonly notices?: readonly ContextNotice[] | undefined
  /** Undefined: nothing is asked. */
  readonly question: string | undefined
  /** Whether to stay until all machines are ready. */
  readonly isWaiting: boolean
}

/**
 * Does what a draft says, after the question, and shows it while it happens.
 *
 * @param client - opened before the draft was made: the first client of an account changes its deployments
 */
export async function deploy(
  world: CliWorld,
  client: OwnerClient,
  draft: DeploymentDraft,
  options: DeployOptions,
): Promise<ExitCode> {
  const { terminal, signal } = world
  const { api } = client
  const contents = options.keepsParcel === true ? undefined : await packContents(world, client, draft, options)
  if (options.question !== undefined && !(await terminal.confirm(options.question, signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  const known = draft.present === undefined ? [] : await readLog(world, api, draft.present.id, 0)
  const clients = client.keyring().clients.map(({ sealing }) => sealing)
  const { cluster, deployment } = await startDeployment(api, draft, { contents, clients }, { signal })
  await rememberAgents(world, api.baseUrl, cluster)
  await noteFileOrigin(api, cluster.id, options.origin, { signal })
  if (!isKnownClient(client)) {
    terminal.note(`The agents of your clouds do not obey this command line while the coordinator is away. ${LET_IT_IN}`)
  }
  const result = { cluster, revision: deployment.revision, ...draftJson(draft), notices: options.notices }
  if (!options.isWaiting) {
    terminal.print(`${cluster.name} is being deployed: see it with "muster cluster show ${cluster.name}".`)
    terminal.printJson({ ...result, isReady: false })
    return EXIT.done
  }
  const source = coordinatorSource(world, api, cluster.id, known.at(-1)?.number ?? 0)
  try {
    const { progress, deployment: latest } = await watchDeployment(world, source, cluster)
    if (latest.state !== 'running') throw new CliError('not-found', `${cluster.name} was deleted meanwhile`)
    terminal.print(progressTable(terminal, progress))
    terminal.printJson({ ...result, isReady: progress.isDone, services: progress.services })
    if (progress.isDone) return EXIT.done
    const failed = progress.services.reduce((sum, one) => sum + one.failed, 0)
    throw new CliError('apply-failed', `${countWords(failed, 'machine')} could not apply their context`, {
      hint: `See why with "muster cluster events ${cluster.name}", and deploy a corrected version.`,
    })
  } catch (error) {
    if (isAbort(error) || (error instanceof ApiError && error.isTransient)) terminal.note(howToGoOn(cluster.name))
    throw error
  }
}

/** Agents have their orders, and need neither this command nor the coordinator. */
function howToGoOn(name: string): string {
  return `The deployment goes on without this command. Watch it with "muster cluster events ${name} --follow".`
}

async function packContents(
  world: CliWorld,
  { api, party }: OwnerClient,
  { definition, deployment }: DeploymentDraft,
  { passphraseFile, newSecrets }: DeployOptions,
): Promise<ParcelContents> {
  const sealed = newSecrets === true ? undefined : deployment?.parcel
  const previous = sealed === undefined ? undefined : await openParcel(party.identity, sealed)
  return await packParcel(api, {
    definition,
    previous,
    random: world.random,
    signal: world.signal,
    open: (version) => {
      world.terminal.note(`${version.contextName}@${version.version} is sealed.`)
      return plainText(world, version, passphraseFile)
    },
  })
}
