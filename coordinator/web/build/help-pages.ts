import { readdirSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { escapeHtml, renderMarkdown } from './markdown.ts'

/** A help file, with its path relative to `/help/`. */
export interface HelpFile {
  readonly path: string
  readonly content: string | Uint8Array
}

/** Navigation headings, each with the `docs/` folder that it lists. */
const SECTIONS = [
  { title: 'Overview', folder: '.' },
  { title: 'Guides', folder: 'guides' },
  { title: 'Reference', folder: 'reference' },
] as const

/** Contributor documentation to exclude. It links to source files, which the coordinator does not serve. */
const NOT_SHOWN = /^(architecture\.md$|recipes\/)/

interface Page {
  /** Path relative to `docs/`, including `.md`. */
  readonly source: string
  readonly title: string
  readonly html: string
}

/**
 * Renders the user documentation in `docs/` as static pages that work offline. The index page is the README's list of
 * documents.
 *
 * @param root - repository root
 */
export function renderHelp(root: string): readonly HelpFile[] {
  const docs = join(root, 'docs')
  const overview = listOfDocuments(root)
  const files = readdirSync(docs, { recursive: true, encoding: 'utf8' }).sort()
  const pages = files
    .filter((path) => path.endsWith('.md') && !NOT_SHOWN.test(path))
    .map((path) => readPage(docs, path))
    // Use the README's order, which puts the most important documents first.
    .sort((a, b) => overview.indexOf(pathOf(a.source)) - overview.indexOf(pathOf(b.source)))
  const others = files.filter((path) => path.endsWith('.png') || path.endsWith('.schema.json'))
  return [
    { path: 'index.html', content: frame('Help', overview, pages, undefined) },
    ...pages.map((page) => ({ path: pathOf(page.source), content: frame(page.title, page.html, pages, page.source) })),
    ...others.map((path) => ({ path, content: readFileSync(join(docs, path)) })),
  ]
}

function readPage(docs: string, source: string): Page {
  const { html, headings } = renderMarkdown(readFileSync(join(docs, source), 'utf8'), toPage)
  return { source, html, title: headings[0]?.text ?? source }
}

/** Renders the README's "Documentation" section, whose links start with `docs/`. */
function listOfDocuments(root: string): string {
  const readme = readFileSync(join(root, 'README.md'), 'utf8')
  const start = readme.indexOf('\n## Documentation\n')
  if (start === -1) throw new Error('README.md has no "Documentation" section, which is used as the help index')
  const end = readme.indexOf('\n## ', start + 1)
  const list = readme.slice(start, end === -1 ? undefined : end).replace('## Documentation', '# Help')
  return renderMarkdown(list, (address) => toPage(address.replace(/^docs\//, ''))).html
}

/** Rewrites a link to a Markdown document into a link to its HTML page. */
function toPage(address: string): string {
  return /^[a-z]+:/.test(address) ? address : address.replace(/\.md(?=#|$)/, '.html')
}

function pathOf(source: string): string {
  return source.replace(/\.md$/, '.html')
}

function frame(title: string, html: string, pages: readonly Page[], current: string | undefined): string {
  const sections = SECTIONS.map(({ title: heading, folder }) => {
    const links = pages
      .filter(({ source }) => posix.dirname(source) === folder)
      .map(({ source, title: text }) => link(`/help/${pathOf(source)}`, text, source === current))
    return `<h2>${heading}</h2><ul>${links.join('')}</ul>`
  })
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escapeHtml(title)} · Muster</title>
<link rel="icon" href="/favicon.svg" type="image/svg+xml">
<link rel="stylesheet" href="/help.css">
<script src="/color-scheme.js"></script>
</head>
<body>
<header><a href="/"><img src="/favicon.svg" alt="" width="28" height="28"><b>Muster</b></a><a href="/help/">Help</a></header>
<main id="main">${html}</main>
<nav aria-label="Documents">${sections.join('')}<h2>For developers</h2><ul>${link('/docs', 'API explorer', false)}</ul></nav>
</body>
</html>
`
}

function link(address: string, text: string, isCurrent: boolean): string {
  return `<li><a href="${address}"${isCurrent ? ' aria-current="page"' : ''}>${escapeHtml(text)}</a></li>`
}
