import MarkdownIt, { type Token } from 'markdown-it'
import { createElement, type ReactNode } from 'react'

const markdown = new MarkdownIt({ html: false, linkify: false })

/** HTML tags allowed in a description. Headings are demoted below the page's own. */
const TAGS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    'p ul ol li blockquote em strong s code hr br table thead tbody tr th td'.split(' ').map((tag) => [tag, tag]),
  ),
  h1: 'h2',
  h2: 'h3',
  h3: 'h4',
  h4: 'h5',
  h5: 'h6',
  h6: 'h6',
}

interface OpenElement {
  readonly tag: string | undefined
  readonly properties: Readonly<Record<string, unknown>>
  readonly children: ReactNode[]
}

/**
 * Renders untrusted Markdown as React elements. It never emits raw HTML, runs scripts or loads remote content. Images
 * become links, and only http, https and mailto links are allowed.
 */
export function renderDescription(text: string): ReactNode {
  return toElements(markdown.parse(text, {}))
}

function toElements(tokens: readonly Token[]): ReactNode {
  const root: OpenElement = { tag: undefined, properties: {}, children: [] }
  const open = [root]
  for (const [index, token] of tokens.entries()) {
    const parent = open.at(-1) ?? root
    if (token.nesting === 1) {
      const tag = token.hidden ? undefined : token.type === 'link_open' ? 'a' : TAGS[token.tag]
      open.push({ tag, properties: { key: index, ...propertiesOf(token) }, children: [] })
    } else if (token.nesting === -1 && open.length > 1) {
      open.pop()
      ;(open.at(-1) ?? root).children.push(close(parent))
    } else parent.children.push(leafOf(token, index))
  }
  return root.children
}

/** Finishes an element. A link with a disallowed target is rendered as plain text. */
function close({ tag, properties, children }: OpenElement): ReactNode {
  const isLink = tag !== 'a' || properties['href'] !== undefined
  return tag === undefined || !isLink ? children : createElement(tag, properties, ...children)
}

function propertiesOf(token: Token): Readonly<Record<string, unknown>> {
  if (token.type === 'link_open') return linkTo(token.attrGet('href'))
  const start = token.type === 'ordered_list_open' ? token.attrGet('start') : null
  return start === null ? {} : { start: Number(start) }
}

function linkTo(address: string | number | null): Readonly<Record<string, unknown>> {
  const isOutside = /^(?:https?:\/\/|mailto:)/i.test(String(address))
  return isOutside ? { href: String(address), target: '_blank', rel: 'noopener noreferrer nofollow' } : {}
}

function leafOf(token: Token, key: number): ReactNode {
  switch (token.type) {
    case 'inline':
      return toElements(token.children ?? [])
    case 'fence':
    case 'code_block':
      return createElement('pre', { key, tabIndex: 0 }, createElement('code', null, token.content))
    case 'code_inline':
      return createElement('code', { key }, token.content)
    case 'softbreak':
      return '\n'
    case 'hardbreak':
      return createElement('br', { key })
    case 'hr':
      return createElement('hr', { key })
    case 'image': {
      const link = linkTo(token.attrGet('src'))
      const label = token.content === '' ? 'Image' : token.content
      return link['href'] === undefined ? label : createElement('a', { key, ...link }, label)
    }
    default:
      return token.content
  }
}
