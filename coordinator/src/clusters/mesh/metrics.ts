import type { MeshNode } from '@muster/mesh/mesh.ts'
import { type MeshMetric, meshMetrics, renderMetrics, SHARED_METRICS } from '@muster/mesh/node/metrics.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'

/** Maximum clusters with their own labeled metrics. The rest are only counted. */
const MAX_LABELED_CLUSTERS = 50

/** Renders the nodes' metrics in Prometheus format, labeled by cluster id. */
export function renderMeshMetrics(nodes: readonly MeshNode[]): string {
  const byName = new Map<string, MeshMetric>()
  const add = (metric: MeshMetric) => {
    const known = byName.get(metric.name)
    byName.set(metric.name, { ...metric, samples: [...(known?.samples ?? []), ...metric.samples] })
  }
  const attached = { labels: {}, value: nodes.length }
  add({
    name: 'muster_mesh_clusters',
    help: 'Clusters that this coordinator is connected to.',
    type: 'gauge',
    samples: [attached],
  })
  const labeled = [...nodes]
    .sort((left, right) => compareStrings(left.mesh.cluster, right.mesh.cluster))
    .slice(0, MAX_LABELED_CLUSTERS)
  for (const [index, { mesh }] of labeled.entries()) {
    // The network's metrics are not labeled, and appear once.
    if (index === 0) for (const metric of meshMetrics(mesh)) if (SHARED_METRICS.has(metric.name)) add(metric)
    for (const metric of meshMetrics(mesh, { cluster: mesh.cluster })) if (!SHARED_METRICS.has(metric.name)) add(metric)
  }
  return renderMetrics([...byName.values()])
}
