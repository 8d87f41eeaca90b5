import { formatPrice } from '@muster/clusters/costs/format-costs.ts'
import type { DefinitionDifference } from '@muster/clusters/definition/compare-definitions.ts'
import { formatGpus } from '@muster/clusters/definition/gpus.ts'
import { isStateful } from '@muster/clusters/definition/stateful.ts'
import { formatAgentChange } from '@muster/clusters/deploy/agent-pins.ts'
import { lastSignerOf } from '@muster/clusters/deploy/concurrent-change.ts'
import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import { formatEnd } from '@muster/clusters/operations/data-loss.ts'
import type { DeploymentStep, StepKind } from '@muster/clusters/planning/deployment-steps.ts'
import {
  formatFallbacks,
  formatImage,
  formatImageUpdate,
  formatQuota,
  formatSpot,
} from '@muster/clusters/planning/format-catalog.ts'
import { plannedVolumeTable, volumeNotes } from '@muster/clusters/planning/format-volumes.ts'
import { type DeploymentPlan, isDeployable, type PlannedMachines } from '@muster/clusters/planning/plan-deployment.ts'
import { formatUserPlan } from '@muster/clusters/planning/plan-users.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { formatTable } from '../terminal/table.ts'
import type { Style, Terminal } from '../terminal/terminal.ts'
import { differenceText } from './format-difference.ts'

/** Formats a plan: machines, remaining quota, hourly cost and end time. */
export function planText(
  terminal: Terminal,
  { plan, users, definition }: DeploymentDraft,
  deleteDataAtEnd = false,
): string {
  const rows = plan.machines.map((one) => [
    one.service,
    one.cloud,
    String(one.count),
    ...[formatFlavor(one), one.image === undefined ? '' : formatImage(one.image)],
    one.flavor?.price === undefined ? '' : formatPrice(one.flavor.price),
    [one.reason ?? (one.count === 0 ? 'not needed' : ''), formatSpot(one) ?? ''].filter(Boolean).join('; '),
  ])
  const head = ['SERVICE', 'CLOUD', 'MACHINES', 'FLAVOR', 'IMAGE', 'PRICE PER HOUR', 'NOTE']
  const rooms = plan.quotas.map(({ cloud, quota }) => `Quota left in ${cloud}: ${formatQuota(quota)}.`)
  const budget = plan.budget === undefined ? [] : [`Budget: ${plan.budget}.`]
  const hasChoice = !deleteDataAtEnd && definition.services.some(isStateful)
  const choice = hasChoice ? ' To delete those disks too, deploy with --delete-data.' : ''
  const end =
    plan.endsAt === undefined
      ? []
      : [`Ends: ${formatTime(plan.endsAt)}. ${formatEnd(definition, deleteDataAtEnd)}${choice}`]
  return [
    formatTable(terminal, head, rows),
    '',
    ...(plan.volumes === undefined ? [] : [formatTable(terminal, ...plannedVolumeTable(plan.volumes)), '']),
    ...rooms,
    describeCost(plan),
    ...volumeNotes(plan.volumes ?? [], definition).map((line) => printable(line)),
    ...budget,
    ...formatUserPlan(users).map((line) => printable(line)),
    ...end,
    ...adviceLines(plan),
  ].join('\n')
}

/** Formats the fallback flavors, the available image updates, and the plan's warnings. Errors are left to the command. */
function adviceLines({ machines, problems }: DeploymentPlan): readonly string[] {
  const updates = machines.flatMap((one) => {
    const notes = [formatFallbacks(one), formatImageUpdate(one)].filter((note) => note !== undefined)
    return notes.map((note) => `${one.service} in ${one.cloud}: ${note}.`)
  })
  const services = [...new Set(machines.flatMap(({ service, newerImage }) => (newerImage ? [service] : [])))]
  const howTo = `To replace the running machines, deploy with --update-images ${services.join(',')}.`
  const warnings = problems.filter(({ severity }) => severity === 'warning')
  return [
    ...updates,
    ...(services.length === 0 ? [] : [howTo]),
    ...warnings.map(({ message, hint }) => `Warning: ${message}. ${hint}`),
  ].map((line) => printable(line))
}

function describeCost({ prices, unpriced }: DeploymentPlan): string {
  const known = prices.map(formatPrice).join(' and ')
  const unknown = unpriced === 0 ? '' : `${formatCount(unpriced, 'machine')} without a known price`
  if (known === '') return unknown === '' ? 'No cost.' : `Cost: ${unknown}.`
  return `Cost: ${known} per hour${unknown === '' ? '' : `, plus ${unknown}`}.`
}

const SIGNS: Readonly<Record<StepKind, readonly [string, Style]>> = {
  add: ['+', 'green'],
  replace: ['±', 'yellow'],
  context: ['~', 'yellow'],
  remove: ['-', 'red'],
  keep: ['=', 'dim'],
}
const STEP_LABELS: Readonly<Record<StepKind, string>> = {
  add: 'new',
  replace: 'replaced',
  context: 'context updated in place',
  remove: 'drained, then deleted',
  keep: 'unchanged',
}

/** Formats one line for each change to a running cluster. */
export function stepLines(terminal: Terminal, steps: readonly DeploymentStep[]): readonly string[] {
  return steps.map(({ kind, service, cloud, count, change }) => {
    const [sign, style] = SIGNS[kind]
    const why = change === undefined ? '' : ` (${printable(change)})`
    return `${terminal.paint(style, sign, 'errors')} ${count} ${service} in ${cloud}: ${STEP_LABELS[kind]}${why}`
  })
}

/** Formats all changes to a running cluster: machines first, then the definition. */
export function changeText(
  terminal: Terminal,
  steps: readonly DeploymentStep[],
  changes: readonly DefinitionDifference[],
): string {
  const definition =
    changes.length === 0 ? [] : ['', 'Definition changes:', ...changes.map((one) => differenceText(terminal, one))]
  return ['', ...stepLines(terminal, steps), ...definition].join('\n')
}

/** Warns about what the coordinator has returned that differs from what was signed or pinned. */
export function warnAboutDraft(terminal: Terminal, { current, agentChanges, nameWarning }: DeploymentDraft): void {
  if (nameWarning !== undefined) terminal.warn(printable(nameWarning))
  if (current?.problem !== undefined)
    terminal.warn(
      `${printable(current.problem.message)}. This deployment replaces it${current.deployment ? '' : ', and all cluster secrets'}.`,
    )
  const administrators = current?.active?.signed.authority.access?.administrators.map(({ login }) => login) ?? []
  if (administrators.length > 0)
    terminal.note(`Co-administrators, who also get the secrets: ${administrators.join(', ')}.`)
  for (const change of agentChanges) terminal.warn(formatAgentChange(change))
}

/** Converts a draft for `--json`. */
export function draftJson({
  name,
  definition,
  plan,
  steps,
  dataLoss,
  users,
  agentChanges,
}: DeploymentDraft): Readonly<Record<string, unknown>> {
  const machines = plan.machines.map(({ flavor, image, successorImage, newerImage, ...one }: PlannedMachines) => ({
    ...one,
    flavor: flavor?.name,
    fallbackFlavors: one.fallbackFlavors?.map(({ name }) => name),
    gpus: flavor?.gpus,
    image: image?.name,
    imageId: image?.id,
    os: image?.os,
    architecture: image?.architecture,
    successorImage: successorImage?.name,
    newerImage: newerImage?.name,
    price: flavor?.price,
    spotPrice: flavor?.spotPrice,
  }))
  const { machines: _planned, ...rest } = plan
  return {
    name,
    isPossible: isDeployable(plan),
    machines,
    steps,
    dataLoss,
    agentChanges,
    users: users.roster?.users,
    ...rest,
    definition,
  }
}

/** Says who made the last change if it was another administrator, because the plan may undo it. */
export function noteOtherSigner(terminal: Terminal, { name, current }: DeploymentDraft, accountId: string): void {
  const signer = current && lastSignerOf(current)
  if (signer === undefined || signer.accountId === accountId) return
  terminal.note(`${name} was last changed by ${printable(signer.label)}.`)
}

function formatFlavor({ flavor }: PlannedMachines): string {
  return flavor?.gpus === undefined ? (flavor?.name ?? '') : `${flavor.name}, ${formatGpus(flavor.gpus)}`
}
