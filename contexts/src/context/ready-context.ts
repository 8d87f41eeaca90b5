import { decodeContext } from '../userdata/decode.ts'
import { readHeading, readHeadingDetails } from '../userdata/heading.ts'

/** A starter context that ships with Muster. */
export interface ReadyContext {
  /** Its file name in `contexts/library`, without the extension. */
  readonly name: string
  readonly title: string
  /** One-sentence description. */
  readonly summary: string
  /** Paragraphs on usage, requirements and customization. */
  readonly details: readonly string[]
  /** Search tags for the market. */
  readonly tags: readonly string[]
  readonly text: string
}

/** Matches the last paragraph of the heading. */
const TAGS = /^Tags: (.+)$/

/** Reads the metadata of a starter context from its heading comment. */
export function readReadyContext(name: string, text: string): ReadyContext {
  const document = decodeContext(text)
  const { title = name, description = '' } = readHeading(document) ?? {}
  const paragraphs = readHeadingDetails(document)
  const tags = paragraphs.flatMap((paragraph) => TAGS.exec(paragraph)?.[1]?.split(', ') ?? [])
  const details = paragraphs.filter((paragraph) => !TAGS.test(paragraph))
  return { name, title, summary: description, details, tags, text }
}
