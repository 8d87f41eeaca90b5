import { type TSchema, Type } from 'typebox'
import { describe, expect, test } from 'vitest'
import { RELEASES } from './releases.ts'
import { findBreaks, type Schema } from './schemas/compare-schemas.ts'
import { collectSchemas } from './schemas/current-schemas.ts'
import { EXCEPTIONS } from './schemas/exceptions.ts'
import {
  findRefusedByLater,
  findRefusedByRelease,
  findRollbackBreaks,
  findUnreadableData,
} from './schemas/find-incompatibilities.ts'
import { readFrozenSchemas } from './schemas/frozen-schemas.ts'

const current = await collectSchemas()
const latest = RELEASES.at(-1)?.version

// A failure here is a broken promise to users. CONTRIBUTING.md says what to do about it.
test.each(RELEASES)('the schemas have only grown since Muster $version', ({ version }) => {
  const frozen = readFrozenSchemas(version)
  // Only the latest release runs beside this version, or is rolled back to.
  const checks = version === latest ? [findRollbackBreaks, findRefusedByLater, findRefusedByRelease] : []
  const found = new Set([findUnreadableData, ...checks].flatMap((find) => find(frozen, current)))
  expect([...found].toSorted()).toEqual(
    Object.values(EXCEPTIONS[version] ?? {})
      .flat()
      .toSorted(),
  )
})

test('the comparison sees how 0.5.0 has broken 0.4.0', () => {
  const [older, newer] = [readFrozenSchemas('0.4.0'), readFrozenSchemas('0.5.0')]
  expect(findUnreadableData(older, newer)).toEqual(
    expect.arrayContaining([
      'vm-agent/past-runs: [].declared is required',
      'jobs/upload: .project is required',
      'jobs/run-record: .unrecorded is required',
      'cli/gateway: .addresses.ports.own is required',
    ]),
  )
  expect(findRefusedByRelease(older, newer)).toContain('DefinitionClaims: .admissions is required')
  expect(findRefusedByLater(older, newer)).toContain('GET /clusters/:id/overview response: .meshLinks is required')
})

describe('a change of a schema', () => {
  const [text, count] = [Type.String(), Type.Integer()]
  const tagged = (type: string, fields = {}) => Type.Object({ type: Type.Literal(type), ...fields })
  const compare = (writer: TSchema, reader: TSchema) =>
    findBreaks(writer as Schema, reader as Schema, { needsEveryField: true })

  test.each<[string, TSchema, TSchema]>([
    ['an optional field', Type.Object({ a: text }), Type.Object({ a: text, b: Type.Optional(text) })],
    ['a value', Type.Union([Type.Literal('a')]), Type.Enum(['a', 'b'])],
    ['a kind', tagged('a'), Type.Union([tagged('b'), tagged('a')])],
    ['fractions', count, Type.Number()],
    ['room', Type.Array(text, { maxItems: 1 }), Type.Array(text, { maxItems: 2 })],
  ])('that adds %s can read the old data, but not the other way around', (_, before, after) => {
    expect(compare(before, after)).toEqual([])
    expect(compare(after, before)).toHaveLength(1)
  })

  test.each<[string, TSchema, TSchema]>([
    ['.a is required', Type.Object({ a: Type.Optional(text) }), Type.Object({ a: text })],
    ['.a cannot be string', Type.Object({ a: text }), Type.Object({ a: count })],
    ['cannot be null', Type.Union([text, Type.Null()]), text],
    ['has another pattern', text, Type.String({ pattern: '^a' })],
    ['has another minimum', count, Type.Integer({ minimum: 0 })],
    ['{} cannot be string', Type.Record(text, text), Type.Record(text, count)],
    ['[] cannot be string', Type.Tuple([count, text]), Type.Tuple([count, count])],
    ['<a>.b is unknown', Type.Union([tagged('a', { b: text }), tagged('c')]), Type.Union([tagged('c'), tagged('a')])],
    ['cannot be {"version":1}', Type.Object({ version: Type.Literal(1) }), Type.Object({ version: Type.Literal(2) })],
    ['.b is required', Type.Object({ a: text }), Type.Intersect([Type.Object({ a: text }), Type.Object({ b: text })])],
  ])('is a break: %s', (problem, before, after) => {
    expect(compare(before, after)).toEqual([problem])
  })
})
