import { expect, test } from 'vitest'
import { readDefinitionForm } from '../../src/definition/definition-form.ts'
import { type FilePath, setInClusterFile } from '../../src/definition/edit-definition.ts'
import { decodeClusterFile } from '../../src/definition/parse-definition.ts'

const TEXT = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  # The group's workers.
  - name: worker
    type: scalable
    max: 20 # agreed with IT
    spot: { share: 0.5 }
clouds:
  - { agent: north, weight: 2 }
network: native
`

const read = (text: string) => readDefinitionForm(text, decodeClusterFile(text).diagnostics)

test('the form names the settings that it has no field for', () => {
  expect(read(TEXT)).toMatchObject({ otherKeys: ['worker.spot', 'north.weight', 'network'] })
})

test('a field changes only its own value', () => {
  expect(setInClusterFile(TEXT, ['services', 0, 'max'], 3)).toBe(TEXT.replace('20', '3'))
})

test.each<[FilePath, unknown, object]>([
  [['services', 0, 'flavor', 'cpus'], 4, { services: [{ flavor: { cpus: 4 } }] }],
  [['clouds', 1], { agent: 'south' }, { clouds: [{ weight: 2 }, { name: 'south' }] }],
  [['budget'], { coreHours: 5, per: 'day' }, { budget: { coreHours: 5 } }],
])('setting and clearing %j leaves no trace', (path, value, expected) => {
  const edited = setInClusterFile(TEXT, path, value)
  expect(decodeClusterFile(edited).cluster).toMatchObject(expected)
  expect(setInClusterFile(edited, path, undefined)).toBe(TEXT)
  expect(setInClusterFile(TEXT, path, undefined)).toBe(TEXT)
})

test.each(['', '2024', 'true', 'a: b', 'a, b }', '*a', '# a', 'a '])('the typed text %j stays a text', (name) => {
  const withUser = setInClusterFile(TEXT, ['users', 0], { name })
  expect(read(setInClusterFile(withUser, ['metadata', 'name'], name))).toMatchObject({
    values: { metadata: { name }, users: [{ name }] },
  })
})

test('an invalid value stays in the form, with its error', () => {
  const form = read(setInClusterFile(TEXT, ['services', 0, 'min'], 30))
  const errors = 'errorAt' in form && ['min', 'max'].map((key) => form.errorAt(['services', 0, key]))
  expect(errors).toEqual([undefined, 'max (20) is less than min (30)'])
})

test.each([
  ['not valid YAML', 'services: ['],
  ['wrong type', ''],
  ['wrong type', TEXT.replace('20', 'many')],
  ['aliases', TEXT.replace('20', '&n 20').replace('weight: 2', 'max: *n')],
  ['too large', TEXT + '#'.repeat(300_000)],
])('the form refuses a file: %s', (reason, text) => {
  expect(read(text)).toEqual({ refusal: expect.stringContaining(reason) })
})
