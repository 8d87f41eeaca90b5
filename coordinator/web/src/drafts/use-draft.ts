import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { sessionQuery } from '../api/queries.ts'
import { type Draft, readDraft, writeDraft } from './drafts.ts'

interface KeptDraft {
  /** The draft that existed when the form was opened. */
  readonly found: Draft | undefined
  /** Replaces the draft. Pass undefined if there are no unsaved changes or they must not be stored. */
  readonly keep: (draft: Draft | undefined) => void
}

/**
 * Preserves the current user's form input across reloads of the tab. Drafts are stored unencrypted, so never pass text
 * that was or will be sealed to `keep`.
 */
export function useDraft(form: string): KeptDraft {
  const { data: session } = useQuery(sessionQuery)
  // Capture the account once, so that the draft keeps its key if the session ends.
  const [draft] = useState(() => {
    const name = `${session?.account.id ?? ''} ${form}`
    const keep = (fields: Draft | undefined) => writeDraft(sessionStorage, name, fields)
    return { found: readDraft(sessionStorage, name), keep }
  })
  return draft
}
