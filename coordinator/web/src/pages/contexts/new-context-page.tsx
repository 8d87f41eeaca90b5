import { Button, Paper, SimpleGrid, Text, TextInput } from '@mantine/core'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { useNavigate } from '@tanstack/react-router'
import { useEffect, useRef, useState } from 'react'
import { useCreateContext } from '../../api/context-mutations.ts'
import { LeaveGuard } from '../../contexts/editing/leave-guard.tsx'
import { StartFrom } from '../../contexts/editing/start-from.tsx'
import { nameProblem } from '../../contexts/name-problem.ts'
import { DraftNote } from '../../drafts/draft-note.tsx'
import { useDraft } from '../../drafts/use-draft.ts'
import { ContextWorkspace, type WorkspaceHandle } from '../../editor/context-workspace.tsx'
import { SealDialog } from '../../sealing/seal-dialog.tsx'
import { ActionBar } from '../../shell/action-bar.tsx'
import { Page } from '../../shell/page.tsx'
import { ProblemAlert } from '../../shell/problem-alert.tsx'
import { useSaveKey } from '../../shell/use-save-key.ts'

const EMPTY = { name: '', description: '', text: '' }

/** `/contexts/new` */
export function NewContextPage() {
  const draft = useDraft('new context')
  const [found, setFound] = useState(draft.found)
  const [fields, setFields] = useState({ ...EMPTY, ...draft.found })
  const [notes, setNotes] = useState<readonly string[]>([])
  const [isChecked, setChecked] = useState(false)
  const [isSealing, setSealing] = useState(false)
  // Text that is about to be sealed is no longer written to browser storage.
  const [isSecret, setSecret] = useState(false)
  const nameField = useRef<HTMLInputElement>(null)
  const workspace = useRef<WorkspaceHandle>(null)
  const create = useCreateContext()
  const navigate = useNavigate()
  const { name, description, text } = fields
  const problem = nameProblem(name)
  const isDirty = !create.isSuccess && (text !== '' || name !== '' || description !== '')

  useEffect(() => draft.keep(isDirty && !isSecret ? fields : undefined), [draft, isDirty, isSecret, fields])

  const change = (changed: Partial<typeof EMPTY>) => setFields((now) => ({ ...now, ...changed }))
  const save = async (body: string, format: 'plain' | 'age') => {
    const input = { name: name.trim(), description: description.trim(), note: '' }
    try {
      const created = await create.mutateAsync({ ...input, body, format })
      // Clear the draft now, because the page may unmount before its next render.
      draft.keep(undefined)
      await navigate({ to: '/contexts/$id', params: { id: created.value.id }, search: {}, ignoreBlocker: true })
    } catch (error) {
      if (error instanceof ApiError && error.code === 'name-taken') {
        setSealing(false)
        nameField.current?.select()
      }
      throw error
    }
  }
  const whenReady = (action: () => void) => () => {
    setChecked(true)
    if (problem !== undefined) nameField.current?.focus()
    else if (text.trim() === '') workspace.current?.focusText()
    else action()
  }
  const savePlain = whenReady(() => void save(text, 'plain').catch(() => undefined))
  const seal = whenReady(() => {
    setSecret(true)
    setSealing(true)
  })
  useSaveKey(() => {
    if (!create.isPending && !isSealing) savePlain()
  })

  return (
    <Page
      title="New context"
      lead="Describe how a machine should be set up. The text is validated as you type. Nothing changes until you apply it to a machine."
      width={1500}
      hasOwnFocus
    >
      <LeaveGuard isDirty={isDirty} onLeave={() => draft.keep(undefined)} />
      {found !== undefined && isDirty && (
        <DraftNote
          onDiscard={() => {
            setFound(undefined)
            setFields(EMPTY)
          }}
        />
      )}
      <Paper withBorder p="md">
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <TextInput
            ref={nameField}
            label="Name"
            value={name}
            onChange={(event) => change({ name: event.currentTarget.value })}
            error={isChecked ? problem : undefined}
            autoFocus
            autoComplete="off"
          />
          <TextInput
            label="Description"
            placeholder="Optional"
            value={description}
            maxLength={2000}
            onChange={(event) => change({ description: event.currentTarget.value })}
            autoComplete="off"
          />
        </SimpleGrid>
      </Paper>
      {text === '' && (
        <StartFrom
          onText={(given, importNotes) => {
            change({ text: given })
            setNotes(importNotes)
            workspace.current?.focusText()
          }}
          onReady={(ready) => {
            change({ text: ready.text, name: name || ready.name, description: description || ready.summary })
            workspace.current?.focusText()
          }}
        />
      )}
      {notes.map((note) => (
        <Text key={note} size="sm" role="status">
          {note}
        </Text>
      ))}
      <ContextWorkspace text={text} onChange={(changed) => change({ text: changed })} handle={workspace} />
      <ActionBar
        notice={
          <>
            {create.error !== null && !isSealing && <ProblemAlert error={create.error} />}
            {isChecked && text.trim() === '' && (
              <Text size="sm" c="red" role="alert">
                The text is empty. Write or paste a context first.
              </Text>
            )}
          </>
        }
      >
        <Button variant="default" onClick={seal}>
          Seal and save…
        </Button>
        <Button loading={create.isPending && !isSealing} onClick={savePlain}>
          Save version 1
        </Button>
      </ActionBar>
      <SealDialog
        isOpen={isSealing}
        onClose={() => setSealing(false)}
        text={text}
        version={1}
        plainVersions={[]}
        onSealed={(sealed) => save(sealed, 'age')}
      />
    </Page>
  )
}
