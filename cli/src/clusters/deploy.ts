import { isDeepStrictEqual } from 'node:util'
import { ConcurrentChangeError } from '@muster/clusters/deploy/concurrent-change.ts'
import type { BundleContents } from '@muster/clusters/deploy/context-bundle.ts'
import {
  type DeploymentDraft,
  packDraft,
  requireAcceptedAgents,
  startDeployment,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import { formatClusterReview } from '@muster/clusters/review/format-review.ts'
import { readClusterReview } from '@muster/clusters/review/read-review.ts'
import { reviewCluster, type ServiceReview } from '@muster/clusters/review/review-cluster.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError, isAbort } from '../cli-error.ts'
import { plainText } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'
import { readTemplates } from '../files/templates.ts'
import { confirmDataLoss, type DataFlags } from './confirm-data-loss.ts'
import { draftJson } from './format-deployment.ts'
import { differenceText } from './format-difference.ts'
import { coordinatorSource, readLog, waitUntilReady } from './watch-deployment.ts'

/** Options for `deploy`. */
export interface DeployOptions extends DataFlags {
  /** Whether the disks of stateful machines are destroyed at `endsAt`. */
  readonly deleteDataAtEnd: boolean
  readonly passphraseFile?: string | undefined
  /** Generate new cluster secrets instead of keeping the existing ones. */
  readonly newSecrets?: boolean | undefined
  /** Values for cluster secrets, by name. */
  readonly secrets?: Readonly<Record<string, string>> | undefined
  /** The context versions whose changed text is accepted. */
  readonly acceptedContexts?: readonly string[] | undefined
  /** The clouds whose changed agents are accepted. */
  readonly acceptedAgents?: readonly string[] | undefined
  /** Reuse the existing context bundle instead of sealing a new one. */
  readonly keepsBundle?: boolean
  /** Confirmation prompt. Undefined to skip it. */
  readonly prompt: string | undefined
  /** Whether to wait until all machines are ready. */
  readonly isWaiting: boolean
  /** Set by `muster up`. If the user has accepted its plan, `prompt` is shown only for code that is not Muster's own. */
  readonly step?: { readonly isPlanAccepted: boolean } | undefined
}

/** Confirms a draft, signs and starts the deployment, and shows its progress. */
export async function deploy(
  deps: CliDeps,
  client: OwnerClient,
  draft: DeploymentDraft,
  options: DeployOptions,
): Promise<ExitCode> {
  const { terminal, signal } = deps
  const { api } = client
  const { acceptedAgents, step } = options
  requireAcceptedAgents(draft, acceptedAgents)
  const contents = options.keepsBundle === true ? undefined : await packContents(deps, client, draft, options)
  const review =
    contents &&
    (await readClusterReview(api, draft.definition, { packed: contents.contexts, owner: draft.owner, signal }))
  const code = formatClusterReview((review && step ? await withoutBuiltIn(review) : review) ?? [])
  if (code !== undefined) terminal.note(code)
  const deleteData = await confirmDataLoss(deps, draft.dataLoss, options)
  const isAccepted = step?.isPlanAccepted === true && code === undefined
  if (options.prompt !== undefined && !isAccepted && !(await terminal.confirm(options.prompt, signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  const known = draft.existingCluster === undefined ? [] : await readLog(deps, api, draft.existingCluster.id, 0)
  const call = { signal, now: deps.clock.now() }
  const approval = { contents, acceptedAgents, deleteData, deleteDataAtEnd: options.deleteDataAtEnd }
  const { cluster, deployment } = await startOrExplain(deps, client, draft, approval, call)
  const result = { cluster, revision: deployment.revision, ...draftJson(draft), review }
  if (!options.isWaiting) {
    terminal.print(`Deploying ${cluster.name}. Check progress with "muster cluster show ${referenceOf(draft)}".`)
    terminal.printJson({ ...result, isReady: false })
    return EXIT.done
  }
  const source = coordinatorSource(deps, api, cluster.id, known.at(-1)?.number ?? 0)
  try {
    const code = await waitUntilReady(deps, source, cluster.name, result)
    if (draft.running === undefined && draft.users.roster !== undefined)
      terminal.print(`\nTo log in: muster cluster ssh-config ${referenceOf(draft)} && ssh ${cluster.name}`)
    return code
  } catch (error) {
    if (isAbort(error) || (error instanceof ApiError && error.isTransient))
      terminal.note(formatResumeHint(referenceOf(draft)))
    throw error
  }
}

/** Omits the services that run exactly what a built-in context does. This CLI's copy counts, not the coordinator's. */
async function withoutBuiltIn(reviews: readonly ServiceReview[]): Promise<readonly ServiceReview[]> {
  const templates = await readTemplates('context')
  return reviews.filter((review) => {
    const { service, context = '' } = review
    const text = templates.find(({ name }) => context.split('@')[0] === `muster/${name}`)?.text
    const texts = new Map([[context, { text, isSealed: false }]])
    const [builtIn] = reviewCluster({ services: [{ name: service, kind: 'singleton', context }] }, texts)
    return text === undefined || !isDeepStrictEqual(review, builtIn)
  })
}

/** Like `startDeployment`. If someone else was faster, it prints what they changed before it throws. */
async function startOrExplain({ terminal }: CliDeps, ...deployment: Parameters<typeof startDeployment>) {
  try {
    return await startDeployment(...deployment)
  } catch (error) {
    if (error instanceof ConcurrentChangeError && error.differences.length > 0) {
      const lines = error.differences.map((difference) => differenceText(terminal, difference))
      terminal.note(['Changed in the meantime:', ...lines].join('\n'))
    }
    throw error
  }
}

/** Once the agents have the deployment, they need neither this command nor the coordinator. */
function formatResumeHint(name: string): string {
  return `The deployment continues in the background. Watch it with "muster cluster events ${name} --follow".`
}

async function packContents(
  deps: CliDeps,
  client: OwnerClient,
  draft: DeploymentDraft,
  { passphraseFile, newSecrets: hasNewSecrets, secrets, acceptedContexts }: DeployOptions,
): Promise<BundleContents> {
  return await packDraft(client, draft, {
    hasNewSecrets,
    secrets,
    acceptedContexts,
    random: deps.random,
    signal: deps.signal,
    open: (version) => {
      deps.terminal.note(`${version.contextName}@${version.version} is sealed.`)
      return plainText(deps, version, passphraseFile)
    },
  })
}
