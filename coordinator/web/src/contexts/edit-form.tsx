import { Stack } from '@mantine/core'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { Tagged } from '@muster/protocol/api/requester.ts'
import type { Context, ContextVersionInfo } from '@muster/protocol/wire/contexts.ts'
import { useNavigate } from '@tanstack/react-router'
import { useEffect, useState } from 'react'
import { usePublishVersion } from '../api/context-mutations.ts'
import { DraftNote } from '../drafts/draft-note.tsx'
import { useDraft } from '../drafts/use-draft.ts'
import { ContextWorkspace } from '../editor/context-workspace.tsx'
import { SealDialog } from '../sealing/seal-dialog.tsx'
import { useSaveKey } from '../shell/use-save-key.ts'
import { ConflictScreen } from './conflict-screen.tsx'
import { LeaveGuard } from './leave-guard.tsx'
import { plainVersions } from './plain-versions.ts'
import { SaveBar } from './save-bar.tsx'

interface EditFormProps {
  readonly tagged: Tagged<Context>
  readonly versions: readonly ContextVersionInfo[]
  /** Text to begin with, opened if it was sealed. */
  readonly text: string
  /** Version that it is, when not the latest. */
  readonly from: number | undefined
}

/**
 * Editing one context. What was loaded first is kept: a version that somebody else saves meanwhile does not replace
 * what is being typed, but shows up as a conflict when saving.
 */
export function EditForm({ tagged, versions, text: loadedText, from }: EditFormProps) {
  const { id, latest } = tagged.value
  const source = versions.find((version) => version.version === from) ?? latest
  const draft = useDraft(`context ${id} ${from ?? 'latest'}`)
  // What came out of a sealed version, or is about to go into one, is never written to this computer.
  const [isSecret, setSecret] = useState(latest.format === 'age' || source.format === 'age')
  const [found, setFound] = useState(isSecret ? undefined : draft.found)
  // A draft was written on top of the version of its time: what was saved since then is a conflict too.
  const [base, setBase] = useState({ ...tagged, etag: found?.['etag'] ?? tagged.etag })
  const [text, setText] = useState(found?.['text'] ?? loadedText)
  const [note, setNote] = useState(found?.['note'] ?? (from === undefined ? '' : `From version ${from}`))
  const [isSealing, setSealing] = useState(false)
  const [hasConflict, setConflict] = useState(false)
  const publish = usePublishVersion(id)
  const navigate = useNavigate()
  const wasSealed = base.value.latest.format === 'age'
  const isDirty = text !== loadedText && !publish.isSuccess
  const isSame = text === loadedText && from === undefined
  const next = base.value.latest.version + 1

  useEffect(
    () => draft.keep(isDirty && !isSecret ? { text, note, etag: base.etag } : undefined),
    [draft, isDirty, isSecret, text, note, base.etag],
  )

  const save = async (body: string, format: 'plain' | 'age') => {
    try {
      await publish.mutateAsync({ version: { body, format, note: note.trim() }, text, etag: base.etag })
    } catch (error) {
      if (error instanceof ApiError && error.code === 'precondition-failed') {
        setSealing(false)
        setConflict(true)
      }
      throw error
    }
    // The page may be gone before it is drawn again.
    draft.keep(undefined)
    await navigate({ to: '/contexts/$id', params: { id }, search: {}, ignoreBlocker: true })
  }
  const canSave = !isSame && text.trim() !== ''
  const savePlain = () => void save(text, 'plain').catch(() => undefined)
  const seal = () => {
    setSecret(true)
    setSealing(true)
  }
  useSaveKey(() => {
    if (canSave && !publish.isPending && !isSealing && !hasConflict) (wasSealed ? seal : savePlain)()
  })

  const guard = <LeaveGuard isDirty={isDirty} onLeave={() => draft.keep(undefined)} />
  if (hasConflict) {
    return (
      <>
        {guard}
        <ConflictScreen
          contextId={id}
          mine={text}
          onResolve={(resolved, current) => {
            setSecret(isSecret || current.value.latest.format === 'age')
            setText(resolved)
            setBase(current)
            publish.reset()
            setConflict(false)
          }}
        />
      </>
    )
  }
  return (
    <Stack>
      {guard}
      {found !== undefined && isDirty && (
        <DraftNote
          onDiscard={() => {
            setFound(undefined)
            setBase(tagged)
            setText(loadedText)
          }}
        />
      )}
      <ContextWorkspace text={text} onChange={setText} />
      <SaveBar
        version={next}
        note={note}
        onNote={setNote}
        wasSealed={wasSealed}
        isPending={publish.isPending && !isSealing}
        canSave={canSave}
        error={isSealing ? null : publish.error}
        onSave={savePlain}
        onSeal={seal}
      />
      <SealDialog
        isOpen={isSealing}
        onClose={() => setSealing(false)}
        text={text}
        version={next}
        plainVersions={plainVersions(versions)}
        onSealed={(sealed) => save(sealed, 'age')}
      />
    </Stack>
  )
}
