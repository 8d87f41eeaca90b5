/** Unsaved fields of a form, by name. */
export type Draft = Readonly<Record<string, string>>

/** Storage for drafts. In the browser this is `sessionStorage`, which is cleared when the tab closes. */
export type DraftStorage = Pick<Storage, 'getItem' | 'setItem' | 'removeItem' | 'key' | 'length'>

const PREFIX = 'muster-draft:'

/** Returns a form's draft, or undefined if it is missing or unreadable. */
export function readDraft(storage: DraftStorage, form: string): Draft | undefined {
  const kept = storage.getItem(PREFIX + form)
  if (kept === null) return undefined
  try {
    const draft: unknown = JSON.parse(kept)
    return isDraft(draft) ? draft : undefined
  } catch {
    return undefined
  }
}

/** Saves a form's draft, replacing the previous one. Undefined removes it. */
export function writeDraft(storage: DraftStorage, form: string, draft: Draft | undefined): void {
  if (draft === undefined) {
    storage.removeItem(PREFIX + form)
    return
  }
  try {
    storage.setItem(PREFIX + form, JSON.stringify(draft))
  } catch {
    // Storage is full or unavailable. Remove the old draft, which would now be misleading.
    storage.removeItem(PREFIX + form)
  }
}

/** Removes all drafts. Called at sign-out. */
export function forgetDrafts(storage: DraftStorage): void {
  const keys = Array.from({ length: storage.length }, (_, index) => storage.key(index))
  for (const key of keys) if (key?.startsWith(PREFIX)) storage.removeItem(key)
}

function isDraft(value: unknown): value is Draft {
  return typeof value === 'object' && value !== null && Object.values(value).every((field) => typeof field === 'string')
}
