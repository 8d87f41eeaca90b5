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
  { purpose: 'people', title: 'Users', question: 'Accounts and SSH keys' },
  { purpose: 'software', title: 'Software', question: 'Repositories and environment' },
  { purpose: 'desktop', title: 'Desktop', question: 'Graphical session' },
  { purpose: 'services', title: 'Services', question: 'Daemons and batch systems' },
  { purpose: 'network', title: 'Network', question: 'Inbound and outbound connections' },
  { purpose: 'boot', title: 'Boot', question: 'Boot loader settings' },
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
