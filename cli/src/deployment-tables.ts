import type { DefinitionDifference } from '@muster/clusters/definition/compare-definitions.ts'
import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import type { DeploymentStep, StepKind } from '@muster/clusters/planning/deployment-steps.ts'
import { impossibleServices } from '@muster/clusters/planning/impossible-services.ts'
import { describePrice, describeRoom, describeSpot } from '@muster/clusters/planning/offer-words.ts'
import type { DeploymentPlan, PlannedMachines } from '@muster/clusters/planning/plan-deployment.ts'
import type { DeploymentProgress, MachineState, ServiceProgress } from '@muster/clusters/status/deployment-progress.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import { differenceText } from './difference-text.ts'
import { formatTable } from './table.ts'
import type { Style, Terminal } from './terminal.ts'

/** The whole plan: machines, room left, and what an hour costs. */
export function planText(terminal: Terminal, plan: DeploymentPlan): string {
  const rows = plan.machines.map((one) => [
    one.service,
    one.cloud,
    String(one.count),
    ...[one.flavor?.name ?? '', one.image?.name ?? ''],
    one.flavor?.price === undefined ? '' : describePrice(one.flavor.price),
    [one.reason ?? (one.count === 0 ? 'not needed' : ''), describeSpot(one) ?? ''].filter(Boolean).join('; '),
  ])
  const head = ['SERVICE', 'CLOUD', 'MACHINES', 'FLAVOR', 'IMAGE', 'PRICE PER HOUR', 'NOTE']
  const rooms = plan.rooms.map(({ cloud, room }) => `Left in ${cloud}: ${describeRoom(room)}.`)
  const budget = plan.budget === undefined ? [] : [`Budget: ${plan.budget}.`]
  const end = plan.endsAt === undefined ? [] : [`Ends: ${timeWords(plan.endsAt)}; then its machines end by themselves.`]
  const impossible = impossibleServices(plan).map(
    ({ service, reasons }) =>
      `None of these clouds has a machine for ${service} (${reasons.join('; ')}). Ask for less there, or choose other clouds with --on.`,
  )
  return [formatTable(terminal, head, rows), '', ...rooms, describeCost(plan), ...budget, ...end, ...impossible].join(
    '\n',
  )
}

function describeCost({ prices, unpriced }: DeploymentPlan): string {
  const known = prices.map(describePrice).join(' and ')
  const unknown = unpriced === 0 ? '' : `${countWords(unpriced, 'machine')} without a known price`
  if (known === '') return unknown === '' ? 'It costs nothing.' : `Cost: ${unknown}.`
  return `Cost: ${known} an hour${unknown === '' ? '' : `, and ${unknown}`}.`
}

const SIGNS: Readonly<Record<StepKind, readonly [string, Style]>> = {
  add: ['+', 'green'],
  replace: ['±', 'yellow'],
  context: ['~', 'yellow'],
  remove: ['-', 'red'],
  keep: ['=', 'dim'],
}
const WORDS: Readonly<Record<StepKind, string>> = {
  add: 'new',
  replace: 'replaced',
  context: 'new context in place',
  remove: 'deleted after finishing its work',
  keep: 'unchanged',
}

/** One line for each change of a cluster that runs. */
export function stepLines(terminal: Terminal, steps: readonly DeploymentStep[]): readonly string[] {
  return steps.map(({ kind, service, cloud, count, change }) => {
    const [sign, style] = SIGNS[kind]
    const why = change === undefined ? '' : ` (${printable(change)})`
    return `${terminal.paint(style, sign, 'errors')} ${count} ${service} in ${cloud}: ${WORDS[kind]}${why}`
  })
}

/** All that changes in a cluster that runs: its machines, then its definition. */
export function changeText(
  terminal: Terminal,
  steps: readonly DeploymentStep[],
  changes: readonly DefinitionDifference[],
): string {
  const definition =
    changes.length === 0 ? [] : ['', 'In the definition:', ...changes.map((one) => differenceText(terminal, one))]
  return ['', ...stepLines(terminal, steps), ...definition].join('\n')
}

/** What a draft says to programs. */
export function draftJson({ name, definition, plan, steps }: DeploymentDraft): Readonly<Record<string, unknown>> {
  const machines = plan.machines.map(({ flavor, image, ...one }: PlannedMachines) => ({
    ...one,
    flavor: flavor?.name,
    image: image?.name,
    price: flavor?.price,
    spotPrice: flavor?.spotPrice,
  }))
  const { machines: _planned, ...rest } = plan
  return { name, isPossible: plan.missing.length === 0, machines, steps, ...rest, definition }
}

/** Services of a deployment with their machines. */
export function progressTable(terminal: Terminal, { services }: DeploymentProgress): string {
  const isAnyWaiting = services.some(({ waiting }) => waiting > 0)
  const rows = services.map((one) => [
    one.service,
    one.cloud,
    ...[one.wanted, one.ready, one.starting, one.updating, one.failed, one.drained, one.leaving].map(String),
    ...(isAnyWaiting ? [String(one.waiting)] : []),
  ])
  const states = ['READY', 'STARTING', 'UPDATING', 'FAILED', 'DRAINED', 'LEAVING', ...(isAnyWaiting ? ['WAITING'] : [])]
  return formatTable(terminal, ['SERVICE', 'CLOUD', 'WANTED', ...states], rows)
}

/** The same in one line, for all clouds together: `head 1/1 · worker 2/3, 1 starting`. */
export function progressLine({ services }: DeploymentProgress): string {
  const byService = Map.groupBy(services, ({ service }) => service)
  const parts = Array.from(byService, ([service, places]) => {
    const sum = (key: 'wanted' | MachineState) =>
      places.reduce((total: number, place: ServiceProgress) => total + place[key], 0)
    const others = (['waiting', 'starting', 'updating', 'failed', 'drained', 'leaving'] as const).filter(
      (key) => sum(key) > 0,
    )
    return [`${service} ${sum('ready')}/${sum('wanted')}`, ...others.map((key) => `${sum(key)} ${key}`)].join(', ')
  })
  return parts.length === 0 ? 'no machines' : parts.join(' · ')
}
