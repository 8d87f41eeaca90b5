import { Button, Text, TextInput } from '@mantine/core'
import { IconLock } from '@tabler/icons-react'
import { ActionBar } from '../shell/action-bar.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'

interface SaveBarProps {
  /** Number that the saved version will get. */
  readonly version: number
  readonly note: string
  readonly onNote: (note: string) => void
  /** The version before is sealed, so sealing is what one expects. */
  readonly wasSealed: boolean
  readonly isPending: boolean
  readonly canSave: boolean
  /** Why the last try failed; null when it did not. */
  readonly error: unknown
  readonly onSave: () => void
  readonly onSeal: () => void
}

/** Note and buttons with which a further version is saved, always in view. */
export function SaveBar({ version, note, wasSealed, error, ...props }: SaveBarProps) {
  return (
    <ActionBar
      notice={
        <>
          {error !== null && <ProblemAlert error={error} />}
          {wasSealed && (
            <Text size="sm">
              The latest version is sealed. If you save this one unsealed, the coordinator can read it.
            </Text>
          )}
        </>
      }
    >
      <TextInput
        aria-label="Note"
        placeholder="Note: what changed"
        value={note}
        maxLength={500}
        onChange={(event) => props.onNote(event.currentTarget.value)}
        flex="1 1 240px"
        autoComplete="off"
      />
      <Button
        variant={wasSealed ? 'filled' : 'default'}
        leftSection={<IconLock size={16} />}
        disabled={!props.canSave}
        onClick={props.onSeal}
      >
        Seal and save…
      </Button>
      <Button
        variant={wasSealed ? 'default' : 'filled'}
        loading={props.isPending}
        disabled={!props.canSave}
        onClick={props.onSave}
      >
        {wasSealed ? `Save version ${version} unsealed` : `Save version ${version}`}
      </Button>
    </ActionBar>
  )
}
