import { createElement, Fragment } from 'react'
import { renderToStaticMarkup } from 'react-dom/server'
import { describe, expect, test } from 'vitest'
import { renderDescription } from '../../src/market/markdown.ts'

const html = (text: string) => renderToStaticMarkup(createElement(Fragment, null, renderDescription(text)))

describe('a description in Markdown', () => {
  test('has headings below those of the page, lists, code, tables and links', () => {
    expect(html('# Use it\n\n1. one\n2. *two*\n\n`a<b`\n')).toBe(
      '<h2>Use it</h2><ol><li>one</li><li><em>two</em></li></ol><p><code>a&lt;b</code></p>',
    )
    expect(html('```sh\nmuster pair\n```')).toBe('<pre tabindex="0"><code>muster pair\n</code></pre>')
    expect(html('|a|b|\n|-|-|\n|1|2|')).toContain('<tbody><tr><td>1</td><td>2</td></tr></tbody>')
    expect(html('[x](https://a.test/?b&c)')).toBe(
      '<p><a href="https://a.test/?b&amp;c" target="_blank" rel="noopener noreferrer nofollow">x</a></p>',
    )
  })

  test('runs nothing, loads nothing, and cannot link into the app', () => {
    expect(html('<script>x</script><form action="/x"><img src=x onerror=y>')).not.toMatch(/<(?:script|form|img)/)
    expect(html('![dot](https://a.test/dot.png)')).toMatch(
      /^<p><a href="https:\/\/a\.test\/dot\.png"[^>]*>dot<\/a><\/p>$/,
    )
    for (const address of [
      'javascript:alert(1)',
      'data:text/html,x',
      '/settings',
      '//a.test',
      'vbscript:x',
      'settings',
    ]) {
      expect(html(`[go](${address}) ![see](${address}) <${address}>`), address).not.toContain('<a')
    }
  })

  test('renders quickly for any input', () => {
    for (const piece of ['>', '[', '> ', '- ', '*', '`', '![](', '<', '|', '\\', '[a](', '**a ', '_a', '&#']) {
      const startedAt = performance.now()
      html(piece.repeat(30_000 / piece.length))
      // A generous limit, because other tests run in parallel.
      expect(performance.now() - startedAt, piece).toBeLessThan(5000)
    }
  })
})
