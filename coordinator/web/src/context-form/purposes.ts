import type { AnyContextPlugin } from '@muster/contexts/plugins/plugin.ts'
import type { KeySchema, Purpose } from '@muster/contexts/sections/schema.ts'

/** One chapter of the form. */
export interface Chapter {
  readonly purpose: Purpose
  readonly title: string
  readonly question: string
}

/** Chapters of the form, in their order. */
export const CHAPTERS: readonly Chapter[] = [
  { purpose: 'people', title: 'People', question: 'Who works on it?' },
  { purpose: 'software', title: 'Software', question: 'Which software do they need?' },
  { purpose: 'desktop', title: 'Desktop', question: 'Does it have a graphical desktop?' },
  { purpose: 'services', title: 'Services', question: 'What runs on it?' },
  { purpose: 'network', title: 'Network', question: 'How is it reached, and how does it reach others?' },
  { purpose: 'boot', title: 'Boot', question: 'How does it start?' },
]

/** Settings of one plugin in a chapter. */
export interface ChapterPart {
  readonly plugin: AnyContextPlugin
  readonly keys: readonly KeySchema[]
}

/** Plugins and their keys in a chapter; a plugin without keys is in that of its section. */
export function partsOf(purpose: Purpose, plugins: readonly AnyContextPlugin[]): readonly ChapterPart[] {
  return plugins.flatMap((plugin) => {
    const { schema } = plugin
    const own = schema.purpose ?? 'services'
    const keys = schema.keys.filter((key) => (key.purpose ?? own) === purpose)
    return keys.length > 0 || (schema.keys.length === 0 && own === purpose) ? [{ plugin, keys }] : []
  })
}
