import MarkdownIt, { type Token } from 'markdown-it'

/** A heading and its anchor. */
export interface Heading {
  readonly level: number
  readonly text: string
  readonly anchor: string
  /** The plain text between this heading and the next. */
  readonly body: string
}

/** A document rendered as HTML. Raw HTML in the source is escaped. */
export interface RenderedDocument {
  readonly html: string
  readonly headings: readonly Heading[]
}

const markdown = new MarkdownIt({ html: false, linkify: false })

/**
 * Renders Markdown with GitHub-style heading anchors.
 *
 * @param rewriteLink - maps a link or image URL in the source to the URL for the page
 */
export function renderMarkdown(text: string, rewriteLink: (address: string) => string): RenderedDocument {
  const tokens = markdown.parse(text, {})
  const headings = anchorHeadings(tokens)
  for (const token of tokens.flatMap((block) => block.children ?? [])) {
    const name = token.type === 'image' ? 'src' : 'href'
    const address = token.attrGet(name)
    if (address !== null) token.attrSet(name, rewriteLink(String(address)))
  }
  return { html: markdown.renderer.render(tokens, markdown.options, {}), headings }
}

/** Gives each heading an anchor made of lowercase letters, digits and dashes. Duplicates get a numeric suffix. */
function anchorHeadings(tokens: readonly Token[]): readonly Heading[] {
  const headings: Heading[] = []
  const seen = new Map<string, number>()
  for (const [index, token] of tokens.entries()) {
    if (token.type !== 'heading_open') continue
    const text = (tokens[index + 1]?.children ?? []).map((part) => part.content).join('')
    const name = text
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replace(/\s/g, '-')
    const count = seen.get(name) ?? 0
    seen.set(name, count + 1)
    const anchor = count === 0 ? name : `${name}-${count}`
    token.attrSet('id', anchor)
    headings.push({ level: Number(token.tag.slice(1)), text, anchor, body: readBody(tokens, index) })
  }
  return headings
}

function readBody(tokens: readonly Token[], headingIndex: number): string {
  // A heading has three tokens: open, text and close.
  const rest = tokens.slice(headingIndex + 3)
  const end = rest.findIndex(({ type }) => type === 'heading_open')
  return (end === -1 ? rest : rest.slice(0, end)).map(plainText).join(' ').replaceAll(/\s+/g, ' ').trim()
}

function plainText({ type, children, content }: Token): string {
  return type === 'softbreak' ? ' ' : (children?.map(plainText).join('') ?? content)
}

/** Escapes text for use in HTML content and attributes. */
export const escapeHtml = markdown.utils.escapeHtml
