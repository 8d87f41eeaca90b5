import { type ReadyContext, readReadyContext } from '@muster/contexts/context/ready-context.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { MAX_TAGS } from '@muster/protocol/wire/market.ts'
import { decodeClusterFile } from './definition-file.ts'

/** A file that comes with Muster: a context, or the definition of a cluster. */
export interface ReadyText {
  /** Without its ending. */
  readonly name: string
  readonly text: string
}

/** All of them, each kind by name. */
export interface ReadyTexts {
  readonly contexts: readonly ReadyText[]
  readonly clusters: readonly ReadyText[]
}

/** What comes with Muster, as the market shows it. */
export interface ReadyEntry {
  readonly name: string
  readonly summary: string
  /** Markdown. */
  readonly description: string
  readonly tags: readonly string[]
  readonly content:
    | { readonly kind: 'context'; readonly text: string }
    | { readonly kind: 'cluster'; readonly definition: ClusterDefinition }
}

/** Describes what comes with Muster by its own words: contexts by their headings, clusters by the contexts of their services. */
export function readReadyEntries({ contexts, clusters }: ReadyTexts): readonly ReadyEntry[] {
  const ready = contexts.map(({ name, text }) => readReadyContext(name, text))
  return [...ready.map(contextEntry), ...clusters.flatMap(({ text }) => clusterEntry(text, ready))]
}

function contextEntry({ name, summary, details, tags, text }: ReadyContext): ReadyEntry {
  return { name, summary, description: details.join('\n\n'), tags, content: { kind: 'context', text } }
}

function clusterEntry(text: string, ready: readonly ReadyContext[]): readonly ReadyEntry[] {
  const { cluster } = decodeClusterFile(text)
  if (cluster === undefined) return []
  const { name, ...definition } = cluster
  const services = definition.services.map((service) => ({
    name: service.name,
    context: ready.find((context) => context.name === service.context),
  }))
  const words = services.map(({ name: service, context }) => `- **${service}**: ${context?.summary ?? ''}`)
  const tags = [...new Set(services.flatMap(({ context }) => context?.tags ?? []))].slice(0, MAX_TAGS)
  return [
    {
      name,
      summary: definition.description ?? '',
      description: `Its machines:\n\n${words.join('\n')}`,
      tags,
      content: { kind: 'cluster', definition },
    },
  ]
}
