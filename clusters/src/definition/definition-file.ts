import type { Diagnostic } from '@muster/contexts/userdata/diagnostic.ts'
import { MAX_DIAGNOSTICS } from '@muster/contexts/userdata/problem.ts'
import { didYouMean, suggest } from '@muster/contexts/userdata/suggest.ts'
import { type Position, type Span, START } from '@muster/contexts/userdata/text.ts'
import {
  Budget,
  ClusterCloud,
  type ClusterDefinition,
  ClusterService,
  NewCluster,
} from '@muster/protocol/wire/clusters.ts'
import { Timestamp } from '@muster/protocol/wire/common.ts'
import { breachWords } from '@muster/protocol/wire/schema-words.ts'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import { type Document, isNode, isMap as isYamlMap, LineCounter, parseDocument } from 'yaml'
import { unknownKeys } from './definition-keys.ts'
import { exampleOf, missingKeys } from './missing-keys.ts'
import { findClusterProblems } from './problems.ts'

/** Largest file; a definition of 64 services is far below. */
export const MAX_DEFINITION_CHARS = 256 * 1024
/** Version of the file that is read. */
export const CLUSTER_API_VERSION = 'muster/v1'

/** `metadata.origin`: from which definition a file was copied. */
export const FileOrigin = Type.String({
  pattern: '^([a-z][a-z0-9._-]{1,39}/)?[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?@[1-9][0-9]{0,6}$',
  description: 'NAME@VERSION of a cluster, or OWNER/NAME@VERSION of somebody else’s',
})

/** A definition from a file, or none after an error, with all problems. */
export interface DecodedCluster {
  readonly cluster: NewCluster | undefined
  /** See `FileOrigin`. */
  readonly origin?: string
  readonly diagnostics: readonly Diagnostic[]
}

type Path = readonly (string | number)[]

/** Where things stand in the text. */
interface Source {
  readonly document: Document
  readonly lines: LineCounter
}

/**
 * Reads a cluster's definition file, YAML or JSON: `apiVersion: muster/v1`, `kind: Cluster`. Unknown keys are warnings and
 * left out; everything else that is wrong is an error. All problems are reported at once, in the order of the text.
 */
export function decodeClusterFile(text: string): DecodedCluster {
  if (text.length > MAX_DEFINITION_CHARS) {
    return failed([{ severity: 'error', code: 'too-large', message: 'The file is too large', span: START }])
  }
  const lines = new LineCounter()
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false, version: '1.2' })
  const source = { document, lines }
  if (document.errors.length > 0) {
    const first = document.errors.slice(0, MAX_DIAGNOSTICS)
    return failed(first.map(({ message, pos }) => error(spanOf(lines, pos[0], pos[1]), 'syntax', message)))
  }
  return decodeTree(treeOf(document), source)
}

function decodeTree(tree: unknown, source: Source): DecodedCluster {
  if (!isMap(tree)) return failed([error(START, 'syntax', 'The file is not a cluster definition')])
  const metadata = isMap(tree['metadata']) ? tree['metadata'] : {}
  const origin = Value.Check(FileOrigin, metadata['origin']) ? { origin: metadata['origin'] } : {}
  const diagnostics = [
    ...headProblems(tree, source),
    ...originProblems(metadata, source),
    ...unknownProblems(tree, source),
    ...kindProblems(tree, source),
  ]
  const wish = Value.Clean(NewCluster, toWire(tree))
  const broken = schemaProblems(wish, source)
  diagnostics.push(...broken)
  const isSound = broken.length === 0 && Value.Check(NewCluster, wish)
  for (const { path, isKey, message, hint } of findClusterProblems(isSound ? wish : soundPart(wish))) {
    const span = (isKey ? keyPlaceOf : placeOf)(toFilePath(path), source)
    diagnostics.push(error(span, 'invalid-value', message, hint))
  }
  const sorted = diagnostics
    .toSorted((left, right) => left.span.start.offset - right.span.start.offset)
    .slice(0, MAX_DIAGNOSTICS)
  const isUsable = isSound && !diagnostics.some(({ severity }) => severity === 'error')
  return { cluster: isUsable ? wish : undefined, ...origin, diagnostics: sorted }
}

function headProblems(tree: YamlMap, source: Source): readonly Diagnostic[] {
  const wanted = { apiVersion: CLUSTER_API_VERSION, kind: 'Cluster' }
  return Object.entries(wanted).flatMap(([key, value]) => {
    if (tree[key] === value) return []
    return [error(placeOf([key], source), 'invalid-value', `${key} must be ${value}`, `Write: ${key}: ${value}`)]
  })
}

function originProblems({ origin }: YamlMap, source: Source): readonly Diagnostic[] {
  if (origin === undefined || Value.Check(FileOrigin, origin)) return []
  const hint = 'Write alice/farm@3, or leave it out.'
  return [error(placeOf(['metadata', 'origin'], source), 'invalid-value', 'origin names no version of a cluster', hint)]
}

function unknownProblems(tree: YamlMap, source: Source): readonly Diagnostic[] {
  return unknownKeys(tree).map(({ path, known }) => {
    const key = String(path.at(-1))
    const hint = didYouMean(key, known)
    const message = `There is no key "${key}" here; it is ignored`
    const span = keyPlaceOf(path, source)
    return { severity: 'warning', code: 'unknown-key', message, span, ...(hint === undefined ? {} : { hint }) }
  })
}

/** `type` and `placement`, which are one field on the wire. */
function kindProblems(tree: YamlMap, source: Source): readonly Diagnostic[] {
  return listOf(tree['services']).flatMap((service, index) => {
    if (!isMap(service)) return []
    const { type, placement } = service
    if (type === undefined) return [missingKey(['services', index, 'type'], source)]
    if (type !== 'fixed' && type !== 'scalable') {
      const hint = didYouMean(String(type), ['fixed', 'scalable'])
      const span = placeOf(['services', index, 'type'], source)
      return [error(span, 'invalid-value', 'type must be fixed or scalable', hint)]
    }
    const span = placeOf(['services', index, 'placement'], source)
    if (type === 'scalable' && placement !== undefined) {
      return [error(span, 'invalid-value', 'A scalable service has no placement')]
    }
    if (placement === undefined || placement === 'singleton' || placement === 'perCloud') return []
    return [error(span, 'invalid-value', 'placement must be singleton or perCloud')]
  })
}

/** One problem for each place; those of alternatives say less than the first. */
function schemaProblems(wish: unknown, source: Source): readonly Diagnostic[] {
  const told = new Set<string>()
  return Value.Errors(NewCluster, wish).flatMap((found) => {
    const { instancePath } = found
    // What kind a service is, was told in the words of the file.
    if (told.has(instancePath) || instancePath.endsWith('/kind')) return []
    told.add(instancePath)
    const wirePath = instancePath.split('/').slice(1).map(indexOrName)
    const missing = missingKeys(wish, found, wirePath).map(toFilePath)
    if (missing.length > 0) return missing.map((path) => missingKey(path, source))
    const path = toFilePath(wirePath)
    return [error(placeOf(path, source), 'invalid-value', `${nameOf(path)} ${breachWords(NewCluster, found)}`)]
  })
}

function nameOf(path: Path): string {
  const last = path.at(-1)
  if (last === undefined) return 'The definition'
  return typeof last === 'number' ? `An entry of ${path.findLast((part) => typeof part === 'string')}` : last
}

function missingKey(path: Path, source: Source): Diagnostic {
  return error(placeOf(path, source), 'invalid-value', `${path.at(-1)} is missing`, exampleOf(path))
}

/**
 * What is right in a definition that has mistakes, so that people see at once what does not fit together. A broken service or
 * cloud stays as its name: others may need it.
 */
function soundPart(wish: unknown): ClusterDefinition {
  const { services, clouds, endsAt, budget } = isMap(wish) ? wish : {}
  const nameIn = (one: unknown, index: number) =>
    isMap(one) && typeof one['name'] === 'string' ? one['name'] : `broken ${index}`
  return {
    services: listOf(services).map((one, index) =>
      Value.Check(ClusterService, one) ? one : { name: nameIn(one, index), kind: 'singleton' },
    ),
    clouds: listOf(clouds).map((one, index) => (Value.Check(ClusterCloud, one) ? one : { name: nameIn(one, index) })),
    ...(Value.Check(Timestamp, endsAt) ? { endsAt } : {}),
    ...(Value.Check(Budget, budget) ? { budget } : {}),
  }
}

type YamlMap = Readonly<Record<string, unknown>>

/** The definition as the API takes it; what has another form stays as it is, for the schema to refuse. */
function toWire(tree: YamlMap): unknown {
  const metadata = isMap(tree['metadata']) ? tree['metadata'] : {}
  return {
    name: metadata['name'],
    ...(metadata['description'] === undefined ? {} : { description: metadata['description'] }),
    services: Array.isArray(tree['services']) ? tree['services'].map(serviceToWire) : tree['services'],
    clouds: Array.isArray(tree['clouds']) ? tree['clouds'].map(cloudToWire) : tree['clouds'],
    ...(tree['endsAt'] === undefined ? {} : { endsAt: tree['endsAt'] }),
    ...(tree['budget'] === undefined ? {} : { budget: tree['budget'] }),
  }
}

function serviceToWire(service: unknown): unknown {
  if (!isMap(service)) return service
  const { type, placement, ...rest } = service
  const fixed = placement === 'perCloud' ? 'per-cloud' : 'singleton'
  // Of a misspelled type, only the word is wrong: the keys of a scalable service are right.
  const isScalable = suggest(String(type), ['fixed', 'scalable']) === 'scalable'
  return { ...rest, kind: isScalable ? 'scalable' : fixed }
}

function cloudToWire(cloud: unknown): unknown {
  if (!isMap(cloud)) return cloud
  const { agent, ...rest } = cloud
  return { ...rest, name: agent }
}

/** From the names of the wire to those of the file. */
function toFilePath(path: Path): Path {
  const [first, index, third, ...rest] = path
  if (first === 'name' || first === 'description') return ['metadata', ...path]
  if (first === 'services' && third === 'kind' && index !== undefined) return ['services', index, 'type']
  if (first === 'clouds' && third === 'name' && index !== undefined) return ['clouds', index, 'agent', ...rest]
  return path
}

/** The value at a path, or what is nearest above it when nothing is there. */
function placeOf(path: Path, { document, lines }: Source): Span {
  for (let length = path.length; length >= 0; length -= 1) {
    const node = length === 0 ? document.contents : document.getIn(path.slice(0, length), true)
    if (isNode(node) && node.range)
      return spanOf(lines, node.range[0], length === path.length ? node.range[1] : node.range[0])
  }
  return START
}

/** The name at the end of a path. */
function keyPlaceOf(path: Path, source: Source): Span {
  const parent = source.document.getIn(path.slice(0, -1), true)
  const pair = isYamlMap(parent) ? parent.items.find(({ key }) => String(key) === String(path.at(-1))) : undefined
  return isNode(pair?.key) && pair.key.range
    ? spanOf(source.lines, pair.key.range[0], pair.key.range[1])
    : placeOf(path, source)
}

function spanOf(lines: LineCounter, from: number, to: number): Span {
  return { start: positionOf(lines, from), end: positionOf(lines, to) }
}

function positionOf(lines: LineCounter, offset: number): Position {
  const { line, col } = lines.linePos(offset)
  return { offset, line: Math.max(1, line), column: Math.max(1, col) }
}

/** Anchors that multiply are refused by the library, which throws then. */
function treeOf(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: 100 })
  } catch {
    return undefined
  }
}

function isMap(value: unknown): value is YamlMap {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function indexOrName(text: string): string | number {
  return /^\d+$/.test(text) ? Number(text) : text
}

function error(span: Span, code: string, message: string, hint?: string): Diagnostic {
  return { severity: 'error', code, message, span, ...(hint === undefined ? {} : { hint }) }
}

function failed(diagnostics: readonly Diagnostic[]): DecodedCluster {
  return { cluster: undefined, diagnostics }
}
