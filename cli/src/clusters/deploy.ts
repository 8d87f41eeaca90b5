import { ConcurrentChangeError } from '@muster/clusters/deploy/concurrent-change.ts'
import type { OpenContext } from '@muster/clusters/deploy/context-bundle.ts'
import { type Approval, type DeploymentDraft, startDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isAbort } from '@muster/runtime/workstation/cli-error.ts'
import { plainText } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'
import { draftJson } from './format-deployment.ts'
import { differenceText } from './format-difference.ts'
import { coordinatorSource, readLog, waitUntilReady } from './watch-deployment.ts'
import { waitForUpgrade } from './watch-upgrade.ts'

/** A deployment that has been signed, and that the agents are carrying out. */
export interface StartedDeployment {
  readonly cluster: Cluster
  /** For `--json`. */
  readonly result: Readonly<Record<string, unknown>>
  /** Shows the progress until the cluster is ready. @throws as `waitUntilReady` */
  wait(deps: CliDeps): Promise<ExitCode>
}

/** Signs and submits a draft that the user has approved. @throws as `startDeployment` */
export async function signDraft(
  deps: CliDeps,
  client: OwnerClient,
  draft: DeploymentDraft,
  approval: Approval,
): Promise<StartedDeployment> {
  const { api } = client
  const known = draft.existingCluster === undefined ? [] : await readLog(deps, api, draft.existingCluster.id, 0)
  const call = { signal: deps.signal, now: deps.clock.now() }
  const { cluster, deployment } = await startOrExplain(deps, client, draft, approval, call)
  const result = { cluster, revision: deployment.revision, ...draftJson(draft) }
  const wait = async (watching: CliDeps) => {
    const source = coordinatorSource(watching, api, cluster.id, known.at(-1)?.number ?? 0)
    try {
      // First, because machines are briefly unreachable while their agents restart.
      if (draft.upgrade !== undefined) await waitForUpgrade(watching, source, draft.upgrade.release)
      return await waitUntilReady(watching, source, cluster.name, result)
    } catch (error) {
      if (isAbort(error) || (error instanceof ApiError && error.isTransient))
        deps.terminal.note(formatResumeHint(referenceOf(draft)))
      throw error
    }
  }
  return { cluster, result, wait }
}

/** Ends a command that does not wait for its deployment. */
export function reportStarted({ terminal }: CliDeps, { cluster, result }: StartedDeployment): ExitCode {
  terminal.print(`Deploying ${cluster.name}. Check progress with "muster status ${referenceOf(cluster)}".`)
  terminal.printJson({ ...result, isReady: false })
  return EXIT.done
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

/** Returns a function that decrypts sealed contexts, and prompts for each passphrase only once. */
export function createContextOpener(deps: CliDeps, passphraseFile?: string): OpenContext {
  const opened = new Map<string, string>()
  return async (version) => {
    if (!opened.has(version.body)) {
      deps.terminal.note(`${version.contextName}@${version.version} is sealed.`)
      opened.set(version.body, await plainText(deps, version, passphraseFile))
    }
    return opened.get(version.body)
  }
}
