import { type ReadyContext, readReadyContext } from '@muster/contexts/context/ready-context.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'

/** Contents of the files in `contexts/library`, keyed by path. */
const TEXTS = import.meta.glob<string>('../../../../../contexts/library/*.context', {
  query: '?raw',
  import: 'default',
  eager: true,
})

/** Built-in context templates, sorted by title. */
export const READY_CONTEXTS: readonly ReadyContext[] = Object.entries(TEXTS)
  .map(([path, text]) => readReadyContext(path.replace(/^.*\/|\.context$/g, ''), text))
  .sort((left, right) => compareStrings(left.title.toLowerCase(), right.title.toLowerCase()))
