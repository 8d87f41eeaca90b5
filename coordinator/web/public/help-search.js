// The search box of the pages under /help/. build/help-pages.ts writes the index, which is loaded on first use.

/** @typedef {{ url: string, title: string, text: string }} Entry One section of a page. */

const MAX_RESULTS = 20
const EXCERPT_CHARS = 200
/** A match in a title counts as much as this many in the text, which is also the most that the text can score. */
const TITLE_WEIGHT = 5

const input = document.querySelector('#help-search')
const article = document.querySelector('main > article')
const heading = document.querySelector('#help-title')
const results = document.querySelector('#help-results')
const status = document.querySelector('#help-status')

/** @type {Promise<Entry[]> | undefined} */
let index

async function loadIndex() {
  const response = await fetch('/help/search.json')
  if (!response.ok) throw new Error(`the search index returned ${response.status}`)
  return await response.json()
}

/** Returns the entries that contain all terms, best first. */
function search(entries, terms) {
  const matches = entries.flatMap((entry) => {
    const scores = terms.map((term) => scoreTerm(entry, term))
    return scores.includes(0) ? [] : [{ entry, score: scores.reduce((sum, score) => sum + score) }]
  })
  return matches.sort((left, right) => right.score - left.score).map(({ entry }) => entry)
}

function scoreTerm({ title, text }, term) {
  const count = text.toLowerCase().split(term).length - 1
  return Math.min(count, TITLE_WEIGHT) + (title.toLowerCase().includes(term) ? TITLE_WEIGHT : 0)
}

/** Returns whole words around the first occurrence of a term. */
function excerptOf(text, term) {
  const start = text.lastIndexOf(' ', text.toLowerCase().indexOf(term) - EXCERPT_CHARS / 4) + 1
  const end = text.indexOf(' ', start + EXCERPT_CHARS)
  return `${start > 0 ? '… ' : ''}${end === -1 ? text.slice(start) : `${text.slice(start, end)} …`}`
}

function renderResult({ url, title, text }, term) {
  const item = document.createElement('li')
  item.append(
    Object.assign(document.createElement('a'), { href: url, textContent: title }),
    Object.assign(document.createElement('p'), { textContent: excerptOf(text, term) }),
  )
  return item
}

function formatStatus(count) {
  if (count === 0) return 'No results. Try fewer or shorter words.'
  if (count > MAX_RESULTS) return `The best ${MAX_RESULTS} of ${count} results`
  return count === 1 ? '1 result' : `${count} results`
}

function show(message, items = []) {
  status.textContent = message
  results.replaceChildren(...items)
  heading.hidden = message === ''
  article.hidden = message !== ''
}

async function update() {
  const query = input.value
  const terms = query.toLowerCase().match(/\S+/g)
  if (terms === null) return show('')
  index ??= loadIndex()
  const entries = await index.catch(() => undefined)
  if (entries === undefined) index = undefined
  if (input.value !== query) return
  if (entries === undefined) return show('The search index could not be loaded. Check your connection, and type again.')
  const found = search(entries, terms)
  const items = found.slice(0, MAX_RESULTS).map((entry) => renderResult(entry, terms[0]))
  show(formatStatus(found.length), items)
}

input.addEventListener('input', update)
results.addEventListener('click', ({ target }) => {
  // A link within this page loads nothing, so the article must be visible again before the browser scrolls to it.
  if (target.pathname !== location.pathname) return
  input.value = ''
  show('')
})
