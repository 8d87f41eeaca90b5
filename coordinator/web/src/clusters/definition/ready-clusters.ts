import { type ReadyCluster, readReadyCluster } from '@muster/clusters/definition/ready-cluster.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'

/** Contents of the files in `clusters/library`, keyed by path. */
const TEXTS = import.meta.glob<string>('../../../../../clusters/library/*.yaml', {
  query: '?raw',
  import: 'default',
  eager: true,
})

/** Built-in cluster templates, sorted by name. */
export const READY_CLUSTERS: readonly ReadyCluster[] = Object.entries(TEXTS)
  .map(([path, text]) => readReadyCluster(path.replace(/^.*\/|\.yaml$/g, ''), text))
  .sort((left, right) => compareStrings(left.name, right.name))
