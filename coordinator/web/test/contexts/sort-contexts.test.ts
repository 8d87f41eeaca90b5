import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { expect, test } from 'vitest'
import { byLastUse } from '../../src/contexts/sort-contexts.ts'

const context = (name: string): Context => ({
  id: `ctx_${name}`,
  name,
  description: '',
  uses: [],
  createdAt: '2026-01-01T00:00:00Z',
  updatedAt: '2026-01-01T00:00:00Z',
  latest: {
    version: 1,
    format: 'plain',
    digest: '',
    sizeBytes: 1,
    note: '',
    createdAt: '2026-01-01T00:00:00Z',
    machineCount: 0,
  },
})

const machine = (name: string, contextName: string, pairedAt: string): Machine => ({
  id: `mch_${name}`,
  name,
  pairedAt,
  lastSeenAt: pairedAt,
  isOnline: true,
  status: {
    state: 'configured',
    hostname: name,
    addresses: [],
    agentVersion: '1',
    context: { id: `ctx_${contextName}`, name: contextName },
  },
})

test('the most recently applied contexts come first, the others by name', () => {
  const contexts = ['squid', 'alice', 'atlas', 'cms'].map(context)
  const machines = [machine('a', 'cms', '2026-02-01T00:00:00Z'), machine('b', 'squid', '2026-03-01T00:00:00Z')]
  expect(byLastUse(contexts, machines).map(({ name }) => name)).toEqual(['squid', 'cms', 'alice', 'atlas'])
})
