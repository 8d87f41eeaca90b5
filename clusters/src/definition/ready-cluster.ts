import { decodeClusterFile } from './definition-file.ts'

/** A definition of a cluster that comes with Muster, to start from. */
export interface ReadyCluster {
  /** Name of its file in `clusters/library`, without the ending. */
  readonly name: string
  /** One sentence that says what it is for. */
  readonly summary: string
  /** Names of the ready contexts that its machines get. */
  readonly contexts: readonly string[]
  readonly text: string
}

/** Stands for the clouds of whoever starts from the definition. */
const ANY_CLOUD = '  - agent: my-cloud\n'

/** Its text, in these clouds; as it is without any. */
export function definitionIn({ text }: ReadyCluster, clouds: readonly string[]): string {
  return clouds.length === 0 ? text : text.replace(ANY_CLOUD, clouds.map((name) => `  - agent: ${name}\n`).join(''))
}

/** Describes a ready definition by what it says of itself. */
export function readReadyCluster(name: string, text: string): ReadyCluster {
  const { cluster } = decodeClusterFile(text)
  const contexts = (cluster?.services ?? []).flatMap(({ context }) => context ?? [])
  return { name, summary: cluster?.description ?? '', contexts: [...new Set(contexts)], text }
}
