import { decodeClusterFile } from './parse-definition.ts'

/** A built-in cluster definition that users can start from. */
export interface ReadyCluster {
  /** File name in `clusters/library`, without the extension. */
  readonly name: string
  /** A one-sentence description. */
  readonly summary: string
  readonly text: string
}

/** Reads a built-in definition's summary from its text. */
export function readReadyCluster(name: string, text: string): ReadyCluster {
  const { cluster } = decodeClusterFile(text)
  return { name, summary: cluster?.description ?? '', text }
}
