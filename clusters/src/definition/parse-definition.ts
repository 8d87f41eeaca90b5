import type { Diagnostic } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { MAX_DIAGNOSTICS } from '@muster/contexts/userdata/diagnostics/problem.ts'
import { didYouMean, suggest } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import { type Position, type Span, START } from '@muster/contexts/userdata/text.ts'
import { isRecord } from '@muster/protocol/encoding/json.ts'
import { formatSchemaError } from '@muster/protocol/format/schema-error.ts'
import {
  ClusterCloud,
  type ClusterDefinition,
  ClusterService,
  ClusterSettings,
  NewCluster,
} from '@muster/protocol/wire/clusters/clusters.ts'
import { type TProperties, type TSchema, Type } from 'typebox'
import type { TLocalizedValidationError } from 'typebox/error'
import { Pointer, Value } from 'typebox/value'
import { type Document, isNode, isMap as isYamlMap, LineCounter, parseDocument } from 'yaml'
import { settingsOf } from './cluster-settings.ts'
import { CLUSTER_API_VERSION, ClusterFile } from './file-schema.ts'
import { findClusterProblems } from './validate-definition.ts'

/** Maximum size of a definition file. A definition with 64 services is far smaller. */
export const MAX_DEFINITION_CHARS = 256 * 1024

/** The result of parsing a definition file. `cluster` is undefined if any diagnostic is an error. */
export interface DecodedCluster {
  readonly cluster: NewCluster | undefined
  readonly diagnostics: readonly Diagnostic[]
}

type Path = readonly (string | number)[]

/** The parsed YAML, used to map paths to source positions. */
interface Source {
  readonly document: Document
  readonly lines: LineCounter
}

/**
 * Parses and validates a cluster definition file in YAML or JSON (`apiVersion: muster/v1`, `kind: Cluster`). Unknown
 * keys are ignored with a warning; any other problem is an error. All problems are reported at once, in file order.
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

/** The source span of the value at a path in a definition file. */
export function locateInClusterFile(text: string, path: Path): Span {
  const lines = new LineCounter()
  return valueSpanOf(path, { document: parseDocument(text, { lineCounter: lines, version: '1.2' }), lines })
}

function decodeTree(tree: unknown, source: Source): DecodedCluster {
  if (!isRecord(tree)) return failed([error(START, 'syntax', 'The file is not a cluster definition')])
  const diagnostics = [...headerProblems(tree, source), ...unknownProblems(tree, source), ...kindProblems(tree, source)]
  const candidate = Value.Clean(NewCluster, toWire(tree))
  const schemaDiagnostics = schemaProblems(candidate, source)
  diagnostics.push(...schemaDiagnostics)
  const isValid = schemaDiagnostics.length === 0 && Value.Check(NewCluster, candidate)
  for (const { path, isKey, message, hint } of findClusterProblems(isValid ? candidate : validPart(candidate))) {
    const span = (isKey ? keySpanOf : valueSpanOf)(toFilePath(path), source)
    diagnostics.push(error(span, 'invalid-value', message, hint))
  }
  const sorted = diagnostics
    .toSorted((left, right) => left.span.start.offset - right.span.start.offset)
    .slice(0, MAX_DIAGNOSTICS)
  const isUsable = isValid && !diagnostics.some(({ severity }) => severity === 'error')
  return { cluster: isUsable ? candidate : undefined, diagnostics: sorted }
}

function headerProblems(tree: YamlMap, source: Source): readonly Diagnostic[] {
  const expected = { apiVersion: CLUSTER_API_VERSION, kind: 'Cluster' }
  return Object.entries(expected).flatMap(([key, value]) => {
    if (tree[key] === value) return []
    return [error(valueSpanOf([key], source), 'invalid-value', `"${key}" must be ${value}`, `Write: ${key}: ${value}`)]
  })
}

function unknownProblems(tree: YamlMap, source: Source): readonly Diagnostic[] {
  return unknownKeys(tree).map(({ path, validKeys }) => {
    const key = String(path.at(-1))
    const hint = didYouMean(key, validKeys)
    const message = `Unknown key "${key}" is ignored`
    const span = keySpanOf(path, source)
    return { severity: 'warning', code: 'unknown-key', message, span, ...(hint === undefined ? {} : { hint }) }
  })
}

/** Validates `type` and `placement`, which the API combines into the single field `kind`. */
function kindProblems(tree: YamlMap, source: Source): readonly Diagnostic[] {
  return listOf(tree['services']).flatMap((service, index) => {
    if (!isRecord(service)) return []
    const { type, placement } = service
    if (type === undefined) return [missingKey(['services', index, 'type'], source)]
    if (type !== 'fixed' && type !== 'scalable') {
      const hint = didYouMean(String(type), ['fixed', 'scalable'])
      const span = valueSpanOf(['services', index, 'type'], source)
      return [error(span, 'invalid-value', '"type" must be fixed or scalable', hint)]
    }
    const span = valueSpanOf(['services', index, 'placement'], source)
    if (type === 'scalable' && placement !== undefined) {
      return [error(span, 'invalid-value', 'A scalable service cannot have "placement"')]
    }
    if (placement === undefined || placement === 'singleton' || placement === 'perCloud') return []
    return [error(span, 'invalid-value', '"placement" must be singleton or perCloud')]
  })
}

/** Reports one schema error per path. Further errors at the same path come from union alternatives and add nothing. */
function schemaProblems(candidate: unknown, source: Source): readonly Diagnostic[] {
  const reported = new Set<string>()
  return Value.Errors(NewCluster, candidate).flatMap((schemaError) => {
    const { instancePath } = schemaError
    // Errors in `kind` were already reported as `type` or `placement`.
    if (reported.has(instancePath) || instancePath.endsWith('/kind')) return []
    reported.add(instancePath)
    const wirePath = instancePath.split('/').slice(1).map(indexOrName)
    const missing = missingKeys(candidate, schemaError, wirePath).map(toFilePath)
    if (missing.length > 0) return missing.map((path) => missingKey(path, source))
    const path = toFilePath(wirePath)
    return [
      error(
        valueSpanOf(path, source),
        'invalid-value',
        `${nameOf(path)} ${formatSchemaError(NewCluster, schemaError)}`,
        path.at(-1) === 'image' ? exampleOf(path) : undefined,
      ),
    ]
  })
}

function nameOf(path: Path): string {
  const last = path.at(-1)
  if (last === undefined) return 'The definition'
  return typeof last === 'number' ? `An entry of ${path.findLast((part) => typeof part === 'string')}` : last
}

function missingKey(path: Path, source: Source): Diagnostic {
  return error(valueSpanOf(path, source), 'invalid-value', `${path.at(-1)} is missing`, exampleOf(path))
}

/**
 * Extracts the valid parts of an invalid definition, so that semantic errors can be reported in the same run. An
 * invalid service or cloud is reduced to its name, because others may refer to it.
 */
function validPart(candidate: unknown): ClusterDefinition {
  const fields = isRecord(candidate) ? candidate : {}
  const { services, clouds } = fields
  const validSettings = Object.entries(ClusterSettings.properties).flatMap(([key, schema]) =>
    Value.Check(schema, fields[key]) ? [[key, fields[key]]] : [],
  )
  const nameIn = (entry: unknown, index: number) =>
    isRecord(entry) && typeof entry['name'] === 'string' ? entry['name'] : `broken ${index}`
  return {
    services: listOf(services).map((service, index) =>
      Value.Check(ClusterService, service) ? service : { name: nameIn(service, index), kind: 'singleton' },
    ),
    clouds: listOf(clouds).map((cloud, index) =>
      Value.Check(ClusterCloud, cloud) ? cloud : { name: nameIn(cloud, index) },
    ),
    ...Object.fromEntries(validSettings),
  }
}

type YamlMap = Readonly<Record<string, unknown>>

/** Converts the file's structure to the API's. Malformed values are passed through for the schema to reject. */
function toWire(tree: YamlMap): unknown {
  const metadata = isRecord(tree['metadata']) ? tree['metadata'] : {}
  return {
    name: metadata['name'],
    ...(metadata['description'] === undefined ? {} : { description: metadata['description'] }),
    services: Array.isArray(tree['services']) ? tree['services'].map(serviceToWire) : tree['services'],
    clouds: Array.isArray(tree['clouds']) ? tree['clouds'].map(cloudToWire) : tree['clouds'],
    ...settingsOf(tree),
  }
}

function serviceToWire(service: unknown): unknown {
  if (!isRecord(service)) return service
  const { type, placement, ...rest } = service
  const fixed = placement === 'perCloud' ? 'per-cloud' : 'singleton'
  // Guess the intended type of a misspelling, so that the keys of a scalable service are not reported as errors too.
  const isScalable = suggest(String(type), ['fixed', 'scalable']) === 'scalable'
  return { ...rest, kind: isScalable ? 'scalable' : fixed }
}

function cloudToWire(cloud: unknown): unknown {
  if (!isRecord(cloud)) return cloud
  const { agent, ...rest } = cloud
  return { ...rest, name: agent }
}

/** Converts a path in the API's structure to the corresponding path in the file. */
function toFilePath(path: Path): Path {
  const [first, index, third, ...rest] = path
  if (first === 'name' || first === 'description') return ['metadata', ...path]
  if (first === 'services' && third === 'kind' && index !== undefined) return ['services', index, 'type']
  if (first === 'clouds' && third === 'name' && index !== undefined) return ['clouds', index, 'agent', ...rest]
  return path
}

/** The source span of the value at a path, or of its nearest existing ancestor. */
function valueSpanOf(path: Path, { document, lines }: Source): Span {
  for (let length = path.length; length >= 0; length -= 1) {
    const node = length === 0 ? document.contents : document.getIn(path.slice(0, length), true)
    if (isNode(node) && node.range)
      return spanOf(lines, node.range[0], length === path.length ? node.range[1] : node.range[0])
  }
  return START
}

/** The source span of the last key in a path. */
function keySpanOf(path: Path, source: Source): Span {
  const parent = source.document.getIn(path.slice(0, -1), true)
  const pair = isYamlMap(parent) ? parent.items.find(({ key }) => String(key) === String(path.at(-1))) : undefined
  return isNode(pair?.key) && pair.key.range
    ? spanOf(source.lines, pair.key.range[0], pair.key.range[1])
    : valueSpanOf(path, source)
}

function spanOf(lines: LineCounter, from: number, to: number): Span {
  return { start: positionOf(lines, from), end: positionOf(lines, to) }
}

function positionOf(lines: LineCounter, offset: number): Position {
  const { line, col } = lines.linePos(offset)
  return { offset, line: Math.max(1, line), column: Math.max(1, col) }
}

/** Converts the document to plain values; undefined if the YAML library rejects it for excessive alias expansion. */
function treeOf(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: 100 })
  } catch {
    return undefined
  }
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

/** Example lines for required keys, keyed by parent and key name. */
const EXAMPLES: Readonly<Record<string, string>> = {
  'metadata name': 'metadata: { name: analysis }',
  services: 'services: [{ name: worker, type: scalable, max: 10 }]',
  clouds: 'clouds: [{ agent: my-cloud }]',
  'services name': 'name: worker',
  'services type': 'type: fixed',
  'services image': 'image: { os: debian-13 }',
  'clouds agent': 'agent: my-cloud',
  'volumes name': 'name: home',
  'provides name': 'name: http',
  'provides port': 'port: 8080',
  'probe type': 'type: tcp',
  'demand source': 'source: slurm',
  'budget per': 'per: month',
}

/** Returns the paths of the missing values if the schema error is about missing values; otherwise an empty list. */
function missingKeys(value: unknown, error: TLocalizedValidationError, path: Path): readonly Path[] {
  if (error.keyword === 'required') return error.params.requiredProperties.map((key) => [...path, key])
  return (Pointer.Get(value, error.instancePath) ?? undefined) === undefined ? [path] : []
}

/** Returns a hint with an example for a missing key. @param path - path in the file */
function exampleOf(path: Path): string | undefined {
  const names = path.filter((part) => typeof part === 'string')
  const example = EXAMPLES[names.slice(-2).join(' ')]
  return example && `For example: ${example}`
}

/** A key that is not in the schema. */
interface UnknownKey {
  readonly path: readonly (string | number)[]
  /** The valid keys at that position, for "did you mean" hints. */
  readonly validKeys: readonly string[]
}

/** Finds all keys in a parsed definition file that its schema does not have. */
function unknownKeys(tree: unknown): readonly UnknownKey[] {
  return findUnknownKeys(tree, ClusterFile, [])
}

function findUnknownKeys(value: unknown, schema: TSchema, path: UnknownKey['path']): readonly UnknownKey[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => findUnknownKeys(item, schema, [...path, index]))
  const properties = propertiesOf(schema)
  const validKeys = Object.keys(properties)
  // Without fixed keys, the value is a scalar or a free-form map such as `parameters`.
  if (typeof value !== 'object' || value === null || validKeys.length === 0) return []
  return Object.entries(value).flatMap(([key, item]) => {
    const child = validKeys.includes(key) ? properties[key] : undefined
    return child === undefined ? [{ path: [...path, key], validKeys }] : findUnknownKeys(item, child, [...path, key])
  })
}

/** The properties of an object schema, of a list's items, or of all alternatives of a union. */
function propertiesOf(schema: TSchema): TProperties {
  if (Type.IsArray(schema)) return propertiesOf(schema.items)
  if (Type.IsUnion(schema)) return Object.assign({}, ...schema.anyOf.map(propertiesOf))
  return Type.IsObject(schema) ? schema.properties : {}
}
