import { describe, expect, test } from 'vitest'
import { decodeClusterFile } from '../../src/definition/parse-definition.ts'

const EXAMPLE = `apiVersion: muster/v1
kind: Cluster
metadata: { name: analysis, description: HTCondor with a local cache }
services:
  - { name: proxy,  type: fixed, placement: perCloud,  count: 1, context: squid@1,       flavor: { cpus: 1, memoryMiB: 2048 }, provides: [{ name: http, port: 3128, probe: { type: tcp } }] }
  - { name: head,   type: fixed, placement: singleton, count: 1, context: condor-head@2, dependsOn: [proxy], demand: { source: htcondor }, provides: [{ name: collector, port: 9618 }] }
  - { name: worker, type: scalable, min: 0, max: 100, slotsPerVm: 4, idleSeconds: 300, context: condor-worker@2, dependsOn: [proxy, head] }
clouds:
  - { agent: cern-openstack, weight: 3 }
  - { agent: aws, weight: 1, max: 20 }
`

const lines = (text: string) =>
  decodeClusterFile(text).diagnostics.map(
    ({ severity, span, message, hint }) =>
      `${span.start.line}:${span.start.column} ${severity} ${message}${hint ? ` (${hint})` : ''}`,
  )

describe('a cluster definition file', () => {
  test('is parsed with all its fields', () => {
    const { cluster, diagnostics } = decodeClusterFile(EXAMPLE)
    expect(diagnostics).toEqual([])
    expect(cluster).toEqual({
      name: 'analysis',
      description: 'HTCondor with a local cache',
      services: [
        {
          name: 'proxy',
          kind: 'per-cloud',
          count: 1,
          context: 'squid@1',
          flavor: { cpus: 1, memoryMiB: 2048 },
          provides: [{ name: 'http', port: 3128, probe: { type: 'tcp' } }],
        },
        {
          name: 'head',
          kind: 'singleton',
          count: 1,
          context: 'condor-head@2',
          dependsOn: ['proxy'],
          demand: { source: 'htcondor' },
          provides: [{ name: 'collector', port: 9618 }],
        },
        {
          name: 'worker',
          kind: 'scalable',
          min: 0,
          max: 100,
          slotsPerVm: 4,
          idleSeconds: 300,
          context: 'condor-worker@2',
          dependsOn: ['proxy', 'head'],
        },
      ],
      clouds: [
        { name: 'cern-openstack', weight: 3 },
        { name: 'aws', weight: 1, max: 20 },
      ],
    })
  })

  test('can be JSON', () => {
    const text = JSON.stringify({
      apiVersion: 'muster/v1',
      kind: 'Cluster',
      metadata: { name: 'one' },
      services: [{ name: 'web', type: 'fixed' }],
      clouds: [{ agent: 'here' }],
    })
    expect(decodeClusterFile(text).cluster).toEqual({
      name: 'one',
      services: [{ name: 'web', kind: 'singleton' }],
      clouds: [{ name: 'here' }],
    })
  })

  test('gets an error at the location of each problem, and warnings for unknown keys', () => {
    const text = `apiVersion: muster/v2
kind: Cluster
metadata: { name: Analysis }
services:
  - name: web
    type: fixed
    placment: perCloud
    provides: [{ name: http, port: 70000 }]
  - name: worker
    type: elastic
clouds:
  - agent: north
    wieght: 3
`
    expect(lines(text)).toEqual([
      '1:13 error "apiVersion" must be muster/v1 (Write: apiVersion: muster/v1)',
      expect.stringMatching(/^3:19 error name must be: lower-case letters/),
      '7:5 warning Unknown key "placment" is ignored (Did you mean "placement"?)',
      '8:36 error port must be <= 65535',
      '10:11 error "type" must be fixed or scalable',
      '13:5 warning Unknown key "wieght" is ignored (Did you mean "weight"?)',
    ])
    expect(decodeClusterFile(text).cluster).toBeUndefined()
  })

  test('is checked for inconsistencies and misplaced keys even when other fields are invalid', () => {
    const text = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, dependsOn: [hed, db], max: 3 }
  - { name: db, type: fixed, count: many }
clouds: [{ agent: north }]
`
    expect(lines(text)).toEqual([
      '5:44 error There is no service "hed" (Did you mean "head"?)',
      '5:54 error A fixed service cannot have "max" (Use "count" instead.)',
      '6:37 error count must be integer',
    ])
  })

  test('gets a hint when a field belongs to the other service type', () => {
    const text = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, demand: { source: slurm }, moveForPrice: true }
  - { name: worker, type: scalable, context: worker, stateful: true }
clouds: [{ agent: north }]
`
    expect(lines(text)).toEqual([
      expect.stringContaining(
        'A fixed service cannot have "moveForPrice" (Only workers migrate to cheaper clouds. Set it on a scalable',
      ),
      expect.stringContaining('A scalable service cannot have "stateful" (Its machines can be deleted at any time.'),
    ])
  })

  test('gets errors that name the list of an invalid entry and suggest a fix for a misspelled type', () => {
    const text = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, dependsOn: [/] }
  - { name: worker, type: scaleable, min: 1, max: 2 }
clouds: [{ agent: north }]
`
    expect(lines(text)).toEqual([
      expect.stringMatching(/^5:44 error An entry of dependsOn must be/),
      '6:27 error "type" must be fixed or scalable (Did you mean "scalable"?)',
    ])
  })

  test('is checked for inconsistencies', () => {
    const text = EXAMPLE.replace('dependsOn: [proxy, head]', 'dependsOn: [proxi]').replace(
      'agent: aws',
      'agent: cern-openstack',
    )
    expect(lines(text)).toEqual([
      expect.stringMatching(/^7:\d+ error There is no service "proxi" \(Did you mean "proxy"\?\)$/),
      '10:14 error Two clouds have this name',
    ])
  })

  test('gets an error with an example for each missing field, at every level', () => {
    const file = (rest: string) => `apiVersion: muster/v1\nkind: Cluster\n${rest}`
    expect(lines(file('metadata: {}\nservices: [{ type: fixed }, { name: a }]\nclouds:\n'))).toEqual([
      '3:11 error name is missing (For example: metadata: { name: analysis })',
      '4:12 error name is missing (For example: name: worker)',
      '4:29 error type is missing (For example: type: fixed)',
      '5:8 error clouds is missing (For example: clouds: [{ agent: my-cloud }])',
    ])
    const service = 'services: [{ name: a, type: fixed, provides: [{ name: http }], demand: {} }]'
    expect(lines(file(`metadata: { name: a }\n${service}\nclouds: [{ weight: 2 }]\nbudget: { amount: 5 }\n`))).toEqual([
      '4:47 error port is missing (For example: port: 8080)',
      '4:72 error source is missing (For example: source: slurm)',
      '5:10 error agent is missing (For example: agent: my-cloud)',
      '6:9 error per is missing (For example: per: month)',
    ])
  })

  test('is still usable when it has a warning', () => {
    const { cluster, diagnostics } = decodeClusterFile(EXAMPLE.replace('weight: 3', 'weight: 3, color: blue'))
    expect(diagnostics.map(({ severity }) => severity)).toEqual(['warning'])
    expect(cluster?.clouds[0]).toEqual({ name: 'cern-openstack', weight: 3 })
  })

  test.each([
    ['nothing', ''],
    ['a list', '- a\n- b\n'],
    ['broken YAML', 'services: [\n'],
    ['a duplicate key', 'kind: Cluster\nkind: Cluster\n'],
    [
      'exponentially expanding aliases',
      `a: &a [x, x, x, x, x, x, x, x, x, x]\nb: &b [${'*a, '.repeat(20)}]\nc: [${'*b, '.repeat(20)}]\n`,
    ],
    ['too much text', ' '.repeat(300_000)],
    ['no services', 'apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: a }\nclouds: [{ agent: n }]\n'],
    ['strings instead of maps', 'apiVersion: muster/v1\nkind: Cluster\nmetadata: a\nservices: [b]\nclouds: [c]\n'],
  ])('with %s is rejected with a location', (_name, text) => {
    const { cluster, diagnostics } = decodeClusterFile(text)
    expect(cluster).toBeUndefined()
    expect(diagnostics.some(({ severity }) => severity === 'error')).toBe(true)
  })
})
