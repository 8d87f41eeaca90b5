import { beforeEach, describe, expect, test } from 'vitest'
import { type DraftStorage, forgetDrafts, readDraft, writeDraft } from '../../src/drafts/drafts.ts'

/** The part of browser storage that drafts use, with a capacity in characters. */
function createStorage(capacity = Number.POSITIVE_INFINITY): DraftStorage {
  const items = new Map<string, string>()
  return {
    getItem: (key) => items.get(key) ?? null,
    setItem(key, value) {
      if (value.length > capacity) throw new DOMException('full', 'QuotaExceededError')
      items.set(key, value)
    },
    removeItem: (key) => void items.delete(key),
    key: (index) => [...items.keys()][index] ?? null,
    get length() {
      return items.size
    },
  }
}

describe('drafts', () => {
  let storage: DraftStorage
  beforeEach(() => {
    storage = createStorage()
  })

  test('are restored as written, each to its form', () => {
    writeDraft(storage, 'a', { text: '[amiconfig]\n', note: 'ü "quoted"' })
    writeDraft(storage, 'b', { text: 'other' })
    expect(readDraft(storage, 'a')).toEqual({ text: '[amiconfig]\n', note: 'ü "quoted"' })
    expect(readDraft(storage, 'c')).toBeUndefined()
  })

  test('are removed when there are no unsaved changes', () => {
    writeDraft(storage, 'a', { text: 'x' })
    writeDraft(storage, 'a', undefined)
    expect(storage.length).toBe(0)
  })

  test('that do not fit leave no older one behind', () => {
    storage = createStorage(40)
    writeDraft(storage, 'a', { text: 'short' })
    writeDraft(storage, 'a', { text: 'x'.repeat(100) })
    expect(readDraft(storage, 'a')).toBeUndefined()
  })

  test.each(['{', '[1]', 'null', '{"text":1}', '"text"'])('that are unreadable are ignored: %s', (kept) => {
    storage.setItem('muster-draft:a', kept)
    expect(readDraft(storage, 'a')).toBeUndefined()
  })

  test('of all forms are cleared together, and nothing else is', () => {
    writeDraft(storage, 'a', { text: 'x' })
    writeDraft(storage, 'b', { text: 'y' })
    storage.setItem('color', 'dark')
    forgetDrafts(storage)
    expect([storage.length, storage.getItem('color')]).toEqual([1, 'dark'])
  })
})
