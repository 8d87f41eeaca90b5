import { didYouMean } from '@muster/contexts/userdata/suggest.ts'
import { isRealTime } from '@muster/protocol/time/is-real-time.ts'
import type { Budget, ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import { keepProblems } from './keep-problems.ts'
import { minimumProblems } from './minimum-problems.ts'
import { vacuumProblems } from './vacuum-problems.ts'

/** Names of services that every cluster has without naming them. */
const RESERVED_SERVICES: readonly string[] = ['cloud-agent', 'coordinator']

/** Most addresses of agents in one cluster: members dial all of them until one answers. */
const MAX_AGENT_ADDRESSES = 256

/** Something in a definition that its schema allows and that makes no sense all the same. */
export interface ClusterProblem {
  /** Names and indexes from the definition down to the value. */
  readonly path: readonly (string | number)[]
  readonly message: string
  readonly hint?: string
  /** The name is wrong there, not the value. */
  readonly isKey?: true
}

/** Problems of a definition; empty when it can be published. At most a few for each service and cloud. */
export function findClusterProblems(definition: ClusterDefinition): readonly ClusterProblem[] {
  const { services, clouds, budget } = definition
  const names = services.map(({ name }) => name)
  const agents = clouds.flatMap((cloud, index) =>
    (cloud.agents ?? []).map(({ peer }, place) => ({ peer, path: ['clouds', index, 'agents', place, 'peer'] })),
  )
  return [
    ...repeated(names, (index) => ['services', index, 'name'], 'Two services have this name'),
    ...repeated(
      clouds.map(({ name }) => name),
      (index) => ['clouds', index, 'name'],
      'Two clouds have this name',
    ),
    ...repeated(
      agents.map(({ peer }) => peer),
      (index) => agents[index]?.path ?? [],
      'Two agents have this PeerId',
    ),
    ...services.flatMap((service, index) =>
      problemsOfService(service, ['services', index], { names, clouds: clouds.map(({ name }) => name) }),
    ),
    ...demandProblems(services),
    ...vacuumProblems(services),
    ...minimumProblems(definition),
    ...priceProblems(services),
    ...cycleProblems(services),
    ...tooManyAddresses(definition),
    ...endProblems(definition),
    ...(budget === undefined ? [] : budgetProblems(budget)),
  ]
}

function endProblems({ endsAt }: ClusterDefinition): readonly ClusterProblem[] {
  if (endsAt === undefined || isRealTime(endsAt)) return []
  return [{ path: ['endsAt'], message: `The calendar has no ${endsAt}`, hint: 'The order is year, month, day.' }]
}

function tooManyAddresses({ clouds }: ClusterDefinition): readonly ClusterProblem[] {
  const count = clouds.flatMap(({ agents = [] }) => agents.flatMap(({ addresses }) => addresses)).length
  if (count <= MAX_AGENT_ADDRESSES) return []
  const message = `The agents have ${count} addresses, and a cluster may name ${MAX_AGENT_ADDRESSES}`
  return [{ path: ['clouds'], message, hint: 'One or two for each agent are enough.' }]
}

const BUDGETS = 'For example { amount: 50, currency: EUR, per: day }, or { machineHours: 500, per: month }.'

/** Money is counted in one currency; what has no price is counted in hours. */
function budgetProblems({ amount, currency, machineHours }: Budget): readonly ClusterProblem[] {
  const path = ['budget']
  if (machineHours !== undefined) {
    if (amount === undefined && currency === undefined) return []
    return [{ path, message: 'A budget is either money or machine hours', hint: BUDGETS }]
  }
  if (amount === undefined) return [{ path, message: 'The amount of the budget is missing', hint: BUDGETS }]
  if (currency === undefined) return [{ path, message: 'The currency of the budget is missing', hint: BUDGETS }]
  if (Intl.supportedValuesOf('currency').includes(currency)) return []
  return [{ path: [...path, 'currency'], message: `"${currency}" is no currency`, hint: BUDGETS }]
}

type Path = readonly (string | number)[]

interface KnownNames {
  readonly names: readonly string[]
  readonly clouds: readonly string[]
}

function problemsOfService(
  service: ClusterService,
  path: Path,
  { names, clouds }: KnownNames,
): readonly ClusterProblem[] {
  const { name, dependsOn = [], provides = [] } = service
  const found: ClusterProblem[] = [...misplacedFields(service, path)]
  if (RESERVED_SERVICES.includes(name)) {
    found.push({ path: [...path, 'name'], message: `"${name}" is the name of a part of Muster` })
  }
  for (const [index, needed] of dependsOn.entries()) {
    if (names.includes(needed)) continue
    const hint = didYouMean(needed, names)
    const message = `There is no service "${needed}"`
    found.push({ path: [...path, 'dependsOn', index], message, ...(hint === undefined ? {} : { hint }) })
  }
  for (const field of ['flavor', 'image'] as const) {
    for (const cloud of Object.keys(service[field]?.names ?? {})) {
      if (clouds.includes(cloud)) continue
      const hint = didYouMean(cloud, clouds)
      const message = `There is no cloud "${cloud}"`
      found.push({
        path: [...path, field, 'names', cloud],
        isKey: true,
        message,
        ...(hint === undefined ? {} : { hint }),
      })
    }
  }
  found.push(...keepProblems(service, path))
  const portNames = provides.map((port) => port.name)
  const pathOfPort = (index: number) => [...path, 'provides', index, 'name']
  return [...found, ...repeated(portNames, pathOfPort, 'Two ports of this service have this name')]
}

type Hints = readonly (readonly [field: keyof ClusterService, hint: string])[]

const FIXED_ONLY: Hints = [
  ['count', 'It has min and max.'],
  ['demand', 'Write it at the fixed service that runs the queue.'],
  ['keep', 'Its machines come and go. Keep the data on a fixed service.'],
  ['access', 'Write it at the fixed service that people use.'],
]
const FOR_WORKERS = 'Write it at the scalable service whose machines run the jobs.'
const SCALABLE_ONLY: Hints = [
  ['min', 'It has a count.'],
  ['max', 'It has a count.'],
  ['slotsPerVm', FOR_WORKERS],
  ['idleSeconds', 'Its machines stay when they are idle. Remove it, or make the service scalable.'],
  ['vacuum', FOR_WORKERS],
  ['fizzleSeconds', 'Write it at a scalable service with "vacuum".'],
  ['spot', 'A cloud may take spot machines back at any time, so only a scalable service can have them.'],
  [
    'moveForPrice',
    'Only workers move for price. Write it at a scalable service, or move this one: muster cluster deploy with --on.',
  ],
]

function misplacedFields(service: ClusterService, path: Path): readonly ClusterProblem[] {
  const isScalable = service.kind === 'scalable'
  const found = (isScalable ? FIXED_ONLY : SCALABLE_ONLY)
    .filter(([field]) => service[field] !== undefined)
    .map(([field, hint]): ClusterProblem => {
      const message = isScalable ? `A scalable service has no "${field}"` : `A fixed service has no "${field}"`
      return { path: [...path, field], isKey: true, message, hint }
    })
  const { min = 0, max } = service
  if (max === undefined || max >= min) return found
  return [...found, { path: [...path, 'max'], message: `The highest count, ${max}, is below the lowest, ${min}` }]
}

/** Only a head compares clouds while the cluster runs. */
function priceProblems(services: readonly ClusterService[]): readonly ClusterProblem[] {
  if (services.some(({ demand }) => demand !== undefined)) return []
  const message = 'Only workers that follow a queue move for price'
  const hint = 'Give the service that has the queue a "demand", or remove "moveForPrice".'
  return services.flatMap(({ kind, moveForPrice }, index): readonly ClusterProblem[] =>
    kind === 'scalable' && moveForPrice === true
      ? [{ path: ['services', index, 'moveForPrice'], isKey: true, message, hint }]
      : [],
  )
}

/** Queues that the agent of a machine can read. */
const DEMAND_SOURCES: readonly string[] = ['slurm', 'htcondor', 'command']

/** Two queues would each have their own machines made, and end those of the other. */
function demandProblems(services: readonly ClusterService[]): readonly ClusterProblem[] {
  const owners = services.flatMap(({ demand, count = 1, kind }, index) =>
    demand === undefined
      ? []
      : [{ demand, isOne: kind === 'singleton' && count === 1, path: ['services', index, 'demand'] }],
  )
  return owners.flatMap(({ demand: { source, command }, isOne, path }, index): ClusterProblem[] => {
    if (index > 0) return [{ path, message: 'Only one service can say how many workers there are' }]
    if (!isOne)
      return [{ path, message: 'A queue belongs to a service with one machine', hint: 'Give it placement: singleton.' }]
    if (!DEMAND_SOURCES.includes(source)) {
      const message = `Queues of "${source}" cannot be read`
      return [{ path: [...path, 'source'], message, hint: `The sources are ${DEMAND_SOURCES.join(', ')}.` }]
    }
    if ((source === 'command') === (command !== undefined)) return []
    const message = command === undefined ? 'The command is missing' : `"${source}" takes no command`
    return [{ path, message, hint: 'For example { source: command, command: [/usr/local/bin/queue] }.' }]
  })
}

/** One problem for each cycle of dependencies, at the service of it that comes first. */
function cycleProblems(services: readonly ClusterService[]): readonly ClusterProblem[] {
  const needs = new Map(services.map(({ name, dependsOn = [] }) => [name, dependsOn]))
  const known = new Set<string>()
  return services.flatMap(({ name }, index): ClusterProblem[] => {
    const cycle = known.has(name) ? undefined : wayBetween(needs, name, name)
    if (cycle === undefined) return []
    for (const other of cycle) known.add(other)
    const path = ['services', index, 'dependsOn']
    if (cycle.length === 2) return [{ path, message: `"${name}" depends on itself` }]
    const message = `These services wait for each other, so none can start: ${cycle.join(' → ')}`
    return [{ path, message, hint: 'Remove one of these dependencies.' }]
  })
}

/** The shortest way along dependencies, with both ends; undefined when there is none. */
function wayBetween(
  needs: ReadonlyMap<string, readonly string[]>,
  from: string,
  to: string,
): readonly string[] | undefined {
  const seen = new Set<string>()
  let ways: readonly (readonly string[])[] = [[from]]
  while (ways.length > 0) {
    const longer = ways.flatMap((way) => (needs.get(way.at(-1) ?? '') ?? []).map((next) => [...way, next]))
    const found = longer.find((way) => way.at(-1) === to)
    if (found !== undefined) return found
    ways = longer.filter((way) => {
      const end = way.at(-1) ?? ''
      return !seen.has(end) && seen.add(end)
    })
  }
  return undefined
}

function repeated(
  names: readonly string[],
  pathOf: (index: number) => Path,
  message: string,
): readonly ClusterProblem[] {
  return names.flatMap((name, index) => (names.indexOf(name) < index ? [{ path: pathOf(index), message }] : []))
}
