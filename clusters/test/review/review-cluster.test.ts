import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { compareDefinitions } from '../../src/definition/compare-definitions.ts'
import { reviewCluster } from '../../src/review/review-cluster.ts'

const HEAD: ClusterService = { name: 'head', kind: 'singleton' }
const TEXT = '#!/bin/sh\n$PARAMETER_RUN\nexit 0\n[parameters]\nrun = text\n'
const WITH_CONTEXT = { services: [{ ...HEAD, context: 'tools@1', parameters: { run: 'payload' } }] }
const definitionOf = (head: Partial<ClusterService>): ClusterDefinition => ({
  services: [{ ...HEAD, ...head }],
  clouds: [],
})

test('probe and queue commands are listed in full, as root', () => {
  const provides = [
    { name: 'web', port: 80, probe: { type: 'command' as const, command: ['sh', '-c', 'a\u001b[2K; b'] } },
  ]
  const [head] = reviewCluster(
    definitionOf({ provides, demand: { source: 'command', command: ['/bin/queue'] } }),
    new Map(),
  )
  expect(head?.items).toEqual([
    { title: 'Health probe of port web, run as root every few seconds', text: "sh -c 'a\ufffd[2K; b'" },
    { title: 'Queue command, run as root every few seconds', text: '/bin/queue' },
  ])
})

test("a context's script is listed with the definition's parameter values", () => {
  const [head] = reviewCluster(WITH_CONTEXT, new Map([['tools@1', { text: TEXT, isSealed: false }]]))
  expect(head?.items.map(({ text }) => text)).toEqual(['#!/bin/sh\n$PARAMETER_RUN\nexit 0', 'PARAMETER_RUN=payload'])
})

test('a sealed or unreadable context gets a warning instead of its code', () => {
  const sealed = reviewCluster(WITH_CONTEXT, new Map([['tools@1', { text: TEXT, isSealed: true }]]))
  expect(JSON.stringify(sealed)).toMatch(/Script, run as root.*is sealed/)
  expect(JSON.stringify(sealed)).not.toContain('PARAMETER')
  expect(reviewCluster(WITH_CONTEXT, new Map())[0]?.warnings).toEqual([expect.stringContaining('cannot be read')])
})

test('a diff treats a missing count as 1, and shows where the arguments of a command are split', () => {
  expect(compareDefinitions(definitionOf({ count: 1 }), definitionOf({}))).toEqual([])
  expect(compareDefinitions(definitionOf({ count: 2 }), definitionOf({}))[0]?.details).toEqual(['Machines: 2 → 1'])
  const running = (...command: string[]) => definitionOf({ demand: { source: 'command', command } })
  expect(compareDefinitions(running('sh', '-c', 'a', 'b'), running('sh', '-c', 'a b'))).toHaveLength(1)
})
