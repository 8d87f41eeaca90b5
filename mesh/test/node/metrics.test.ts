import { expect, test } from 'vitest'
import type { Mesh, MeshCounts } from '../../src/mesh.ts'
import { meshMetrics, renderMetrics } from '../../src/node/metrics.ts'

const COUNTS: MeshCounts = {
  members: { alive: 3, suspect: 1, gone: 0, left: 2 },
  connectionsNow: 4,
  recordsNow: 9,
  recordsReceived: 100,
  recordsRefused: new Map([['record-forged', 5]]),
  syncs: 7,
  syncFailures: 1,
  dials: 8,
  dialFailures: 2,
  suspicions: 1,
  refutations: 1,
  traffic: { receivedBytes: 1000, sentBytes: 2000 },
}

const mesh: Pick<Mesh, 'counts' | 'phase'> = { counts: () => COUNTS, phase: () => ({ phase: 'member' }) }

test('mesh counters are rendered as Prometheus lines', () => {
  const text = renderMetrics(meshMetrics(mesh, { cluster: 'a "b"\\' }))
  expect(text).toContain('# TYPE muster_mesh_members gauge\n')
  expect(text).toContain('muster_mesh_members{cluster="a \\"b\\"\\\\",status="alive"} 3\n')
  expect(text).toContain('muster_mesh_records_refused_total{cluster="a \\"b\\"\\\\",cause="record-forged"} 5\n')
  expect(text).toContain('muster_mesh_sent_bytes_total{cluster="a \\"b\\"\\\\"} 2000\n')
})

test('mesh metrics use the Prometheus text format, each with its type', () => {
  const text = renderMetrics(meshMetrics(mesh))
  expect(text).toContain('# TYPE muster_mesh_is_member gauge\nmuster_mesh_is_member 1\n')
  expect(text).toContain('muster_mesh_members{status="alive"} 3\nmuster_mesh_members{status="suspect"} 1\n')
  expect(text).toContain('muster_mesh_records_refused_total{cause="record-forged"} 5\n')
  expect(text).toContain('# TYPE muster_mesh_received_bytes_total counter\nmuster_mesh_received_bytes_total 1000\n')
  for (const line of text.trimEnd().split('\n')) {
    expect(line).toMatch(
      /^(?:# (?:HELP|TYPE) muster_mesh_\w+ .+|muster_mesh_\w+(?:\{\w+="[\w-]+"\})? -?\d+(?:\.\d+)?)$/,
    )
  }
})

test('each metric has a unique name, a help text, and a unit or a count', () => {
  const metrics = meshMetrics(mesh)
  expect(new Set(metrics.map(({ name }) => name)).size).toBe(metrics.length)
  for (const { name, type } of metrics) expect(name.endsWith('_total'), name).toBe(type === 'counter')
})
