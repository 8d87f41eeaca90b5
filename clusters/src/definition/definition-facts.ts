import { countWords } from '@muster/protocol/format/count.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import type { ClusterCloud, ClusterDefinition, ClusterService, ProvidedPort } from '@muster/protocol/wire/clusters.ts'
import { describeBudget } from '../costs/budget.ts'

/** One thing that a definition says, for people. */
export interface DefinitionFact {
  readonly label: string
  readonly value: string
}

const KINDS: Readonly<Record<ClusterService['kind'], string>> = {
  singleton: 'fixed, shared by all clouds',
  'per-cloud': 'fixed, separate in each cloud',
  scalable: 'scalable',
}

/** All that a definition says of one service, but for its name. */
export function serviceFacts(service: ClusterService): readonly DefinitionFact[] {
  const { kind, count, min, max, context, parameters = {}, flavor, image, access, spot, provides = [] } = service
  const { slotsPerVm, idleSeconds, vacuum, fizzleSeconds, dependsOn = [], demand, keep = [] } = service
  return facts({
    Kind: KINDS[kind],
    Machines: kind === 'scalable' ? `${min ?? 0} to ${max ?? 'any'}` : count?.toString(),
    Context: context,
    Parameters: listOf(Object.entries(parameters).map(([name, value]) => `${name}=${value}`)),
    Size: flavor && sizeWords(flavor),
    Image: image && imageWords(image),
    Ports: listOf(provides.map(portWords)),
    'Starts after': listOf(dependsOn),
    Queue: demand && [demand.source, ...(demand.command ?? [])].join(' '),
    'Without a queue': vacuum === true ? 'as long as machines find work' : undefined,
    'Found no work': fizzleSeconds && `when it ends within ${secondWords(fizzleSeconds)}`,
    'Jobs at once': slotsPerVm && `${slotsPerVm} a machine`,
    'Leaves when idle': idleSeconds && `after ${secondWords(idleSeconds)}`,
    'Time to drain': service.drainSeconds && secondWords(service.drainSeconds),
    'Spot machines':
      spot &&
      `${Number((spot.share * 100).toFixed(6))} %${spot.fallback === true ? ', ordinary ones while there are none' : ''}`,
    'Moves for price': service.moveForPrice === true ? 'yes' : undefined,
    Public: access && 'yes',
    Keeps: listOf(keep),
  })
}

/** What a definition says of one cloud; who admits its machines is nothing that others have. */
export function cloudFacts({ cloud, weight, min, max, ...rest }: ClusterCloud): readonly DefinitionFact[] {
  return facts({
    Cloud: cloud,
    Weight: weight?.toString(),
    'At least': min === undefined ? undefined : countWords(min, 'worker'),
    'At most': max === undefined ? undefined : countWords(max, 'machine'),
    'Used after': rest.openAfterSeconds === undefined ? undefined : secondWords(rest.openAfterSeconds),
    'Left after': rest.closeAfterSeconds && secondWords(rest.closeAfterSeconds),
  })
}

/** What a definition says of the whole cluster. */
export function clusterFacts({
  endsAt,
  budget,
}: Pick<ClusterDefinition, 'endsAt' | 'budget'>): readonly DefinitionFact[] {
  return facts({ Ends: endsAt && timeWords(endsAt), Budget: budget && describeBudget(budget) })
}

function facts(values: Readonly<Record<string, string | 0 | undefined>>): readonly DefinitionFact[] {
  return Object.entries(values).flatMap(([label, value]) => (value ? [{ label, value }] : []))
}

function listOf(words: readonly string[]): string {
  return words.join(', ')
}

function sizeWords({ cpus, memoryMiB, diskGiB, tags, names }: NonNullable<ClusterService['flavor']>): string {
  return listOf([
    ...(cpus === undefined ? [] : [countWords(cpus, 'CPU')]),
    ...(memoryMiB === undefined ? [] : [memoryWords(memoryMiB)]),
    ...(diskGiB === undefined ? [] : [`${diskGiB} GiB disk`]),
    ...wishWords({ tags, names }),
  ])
}

function imageWords({ cernvm, tags, names }: NonNullable<ClusterService['image']>): string {
  return listOf([...(cernvm === undefined ? [] : [`CernVM ${cernvm}`]), ...wishWords({ tags, names })])
}

function wishWords({
  tags = [],
  names = {},
}: {
  readonly tags: readonly string[] | undefined
  readonly names: Readonly<Record<string, string>> | undefined
}): readonly string[] {
  const named = Object.entries(names).map(([cloud, name]) => `${name} in ${cloud}`)
  return [...(tags.length === 0 ? [] : [`tagged ${tags.join(' and ')}`]), ...named]
}

function portWords({ name, port, probe }: ProvidedPort): string {
  if (probe === undefined) return `${name} ${port}`
  const how = probe.type === 'command' ? probe.command.join(' ') : probe.type === 'http' ? `http ${probe.path}` : 'tcp'
  return `${name} ${port} (${how})`
}

/** Nothing is rounded here and below: what differs has to look different. */
function secondWords(seconds: number): string {
  if (seconds % 3600 === 0) return `${seconds / 3600} h`
  return seconds % 60 === 0 ? `${seconds / 60} min` : `${seconds} s`
}

function memoryWords(mib: number): string {
  return mib % 1024 === 0 ? `${mib / 1024} GiB` : `${mib} MiB`
}
