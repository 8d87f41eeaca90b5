import { type ReadyCluster, readReadyCluster } from '@muster/clusters/definition/ready-cluster.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'

/** The files of `clusters/library`, by path. */
const TEXTS = import.meta.glob<string>('../../../../clusters/library/*.yaml', {
  query: '?raw',
  import: 'default',
  eager: true,
})

/** Definitions of clusters that come with Muster, to start from, by name. */
export const READY_CLUSTERS: readonly ReadyCluster[] = Object.entries(TEXTS)
  .map(([path, text]) => readReadyCluster(path.replace(/^.*\/|\.yaml$/g, ''), text))
  .sort((left, right) => compareStrings(left.name, right.name))
