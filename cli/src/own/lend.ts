import { join, relative } from 'node:path'
import { writeOwnMachines } from '@muster/clusters/definition/edit-definition.ts'
import { ownMachinesOf } from '@muster/clusters/definition/own-machines.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { digestDefinition } from '@muster/clusters/deploy/definition-changes.ts'
import {
  connectionHint,
  LENDING_NOTICE,
  type LendingPlan,
  type LendingPreview,
  lendingProgressOf,
  listMachine,
  type MachineToLend,
  planLending,
} from '@muster/clusters/deploy/lend-machine.ts'
import { repeatIfLost } from '@muster/protocol/api/api-error.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { wrapText } from '@muster/runtime/workstation/terminal/wrap.ts'
import { accountOf } from '../auth/server.ts'
import { readDefinitionIfText } from '../clusters/definition-file.ts'
import { createContextOpener } from '../clusters/deploy.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState, updateSavedCluster } from '../files/up-state.ts'
import { startSteps } from '../steps.ts'
import { saveDefinition } from '../up/definition.ts'

/** What `lendMachine` lends, and to which cluster. */
export interface LendRequest {
  readonly cluster: Cluster
  readonly machine: MachineToLend
  readonly yes: boolean
  /** What the user has confirmed already. She is asked again only about a side effect that it lacks. */
  readonly confirmed?: LendingPreview
}

const POLL_INTERVAL_MS = 500
/** How long a machine may take for its first report, which follows the revision's arrival at the cloud agent. */
const FIRST_REPORT_TIMEOUT_MS = 60_000
/** A failure that lasts less long may be from before the loan, or be retried successfully. */
const FAILURE_TIMEOUT_MS = 20_000

/**
 * Makes a paired machine a node of a cluster: shows the plan, prompts once, and waits until the node has run a job.
 *
 * @throws {CliError} declined, not-ready; as `planLending` and `listMachine`
 */
export async function lendMachine(deps: CliDeps, client: OwnerClient, request: LendRequest): Promise<ExitCode> {
  const { terminal, clock, random, signal } = deps
  const { cluster, machine, yes, confirmed } = request
  const { login = '' } = await accountOf(client.api, signal)
  const plan = await planLending(client, cluster, machine, { signal, login, now: clock.now() })
  const { name } = plan.machine
  if (confirmed === undefined || plan.sideEffects.some((line) => !confirmed.sideEffects.includes(line)))
    await confirmLending(deps, plan, { yes, ifDeclined: `${name} is paired, and nothing on it was changed` })
  else if (confirmed.machine.key !== plan.machine.key) {
    terminal.note(formatList(`${name} has checked itself:`, plan.onMachine))
    for (const warning of plan.warnings) terminal.warn(printable(warning))
  }
  const step = startSteps(deps)
  step(`Adding ${name} to ${cluster.name}`)
  await listMachine(client, plan, { signal, random, now: clock.now(), open: createContextOpener(deps) })
  await updateDefinitionFile(deps, cluster, plan)
  await machine.owned.serve(plan.loan)
  const hasRunJob = await waitUntilReady(deps, client, request, plan, step)
  const outcome = hasRunJob ? 'has run a job' : 'is ready'
  terminal.print(`${name} is the node ${plan.worker} of ${cluster.name}, and ${outcome}.`)
  terminal.note(`Whoever sits at ${name} takes it back with "sudo muster-agent pause" or "sudo muster-agent leave".`)
  terminal.printJson({ cluster: cluster.name, machine: name, worker: plan.worker, capacity: plan.capacity, hasRunJob })
  return EXIT.done
}

/**
 * Shows a plan, and prompts.
 *
 * @param options - `onGateways` is what has to be done first. `ifDeclined` says what has happened so far
 * @throws {CliError} declined
 */
export async function confirmLending(
  { terminal, signal }: CliDeps,
  { draft, machine, onMachine, inCluster, warnings }: LendingPreview,
  {
    yes,
    ifDeclined,
    onGateways = [],
  }: { readonly yes: boolean; readonly ifDeclined: string; readonly onGateways?: readonly string[] },
): Promise<void> {
  const parts = [
    ...(onGateways.length === 0 ? [] : [formatGatewayChanges(draft.name, onGateways)]),
    formatList(`On ${machine.name}:`, onMachine),
    formatList(`In ${draft.name}:`, inCluster),
    wrapText(LENDING_NOTICE, terminal.columns),
  ]
  terminal.note(`\n${parts.join('\n\n')}\n`)
  for (const warning of warnings) terminal.warn(printable(warning))
  if (!yes && !(await terminal.confirm(`Lend ${machine.name} to ${draft.name}?`, signal)))
    throw new CliError('declined', `Canceled. ${ifDeclined}`)
}

/** Formats the lines of an `OwnCloudPlan`. */
export function formatGatewayChanges(cluster: string, lines: readonly string[]): string {
  return formatList(`Before your own machines can join ${cluster}:`, lines)
}

function formatList(title: string, lines: readonly string[]): string {
  return [title, ...lines.map((line) => `  + ${printable(line)}`)].join('\n')
}

/** Otherwise the next `muster up` would plan to remove the machine. */
async function updateDefinitionFile(deps: CliDeps, { id, name }: Cluster, { draft }: LendingPlan): Promise<void> {
  const { workingFolder } = deps.environment
  const saved = entryOf((await loadUpState(deps)).clusters, name)
  const isSaved = saved?.deployed?.id === id
  const file = isSaved ? saved.file : join(workingFolder, `${name}.yaml`)
  const text = await readDefinitionIfText(file)
  if (decodeClusterFile(text).cluster?.name !== name) {
    deps.terminal.note(`This computer has no valid definition file for ${name}, so only the running cluster changes.`)
    return
  }
  const edited = writeOwnMachines(text, ownMachinesOf(draft.definition))
  if (edited !== text) {
    await saveDefinition({ file, text: edited })
    deps.terminal.note(`Updated ${relative(workingFolder, file)}.`)
  }
  if (!isSaved || saved.deployed === undefined) return
  const wasFromHere = draft.running !== undefined && saved.deployed.digest === digestDefinition(draft.running)
  const deployed = { ...saved.deployed, ...(wasFromHere && { digest: digestDefinition(draft.definition) }) }
  await updateSavedCluster(deps, name, () => ({
    ...saved,
    clouds: [...new Set([...saved.clouds, OWN_CLOUD])],
    deployed,
  }))
}

/** @returns whether the node has run a job; see `LendingProgress` @throws {CliError} not-ready */
async function waitUntilReady(
  { clock, signal }: CliDeps,
  { api }: OwnerClient,
  { cluster, machine }: LendRequest,
  plan: LendingPlan,
  step: (text: string) => void,
): Promise<boolean> {
  const { name } = plan.machine
  let last = { state: '', message: '', since: clock.monotonic() }
  for (;;) {
    const deployment = await repeatIfLost(() => api.clusters.deployment(cluster.id, { signal }))
    const { state, message, hasRunJob } = lendingProgressOf(deployment, plan)
    if (state !== 'failed' && message !== last.message) step(printable(`${name}: ${message}`))
    last = { state, message, since: state === last.state ? last.since : clock.monotonic() }
    const hasLasted = (timeoutMs: number) => clock.monotonic() - last.since >= stretched(clock, timeoutMs)
    if (state === 'ready') return hasRunJob
    if (state === 'failed' && hasLasted(FAILURE_TIMEOUT_MS)) {
      throw new CliError('not-ready', `${name} is lent to ${cluster.name}, but is not ready: ${message}`, {
        hint: `Muster keeps trying. See "muster status ${cluster.name}", and "sudo muster-agent status" on ${name}.`,
      })
    }
    if (state === 'unreachable' && hasLasted(FIRST_REPORT_TIMEOUT_MS)) {
      const { outage = 'It has not reported to the cluster' } = await machine.owned.planServe([])
      throw new CliError('not-ready', `${name} is lent to ${cluster.name}, but is not ready. ${outage}`, {
        hint: `It keeps trying. ${connectionHint(plan.loan)}`,
      })
    }
    await clock.sleep(POLL_INTERVAL_MS, signal)
  }
}
